"""The parts of incidents.py."""
