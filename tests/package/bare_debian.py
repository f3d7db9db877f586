"""A bare Debian in a chroot, to use a package as a new user would.

It needs root, debootstrap, mounts and Debian's mirror; otherwise the process exits with 77.
"""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]

PROXIES = {
    name: value for name, value in os.environ.items() if name.lower() in ("http_proxy", "https_proxy", "no_proxy")
}
ENVIRONMENT = {
    "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
    "HOME": "/root",
    "LANG": "C.UTF-8",
    "DEBIAN_FRONTEND": "noninteractive",
    **PROXIES,
}


def skip(reason):
    print(f"skipped: {reason}")
    sys.exit(77)


def run(*words, **more):
    return subprocess.run([str(word) for word in words], check=True, text=True, **more)


def prepare(*words, **more):
    """Runs a setup step. A failure means that this machine cannot test the packages."""
    done = subprocess.run(
        [str(word) for word in words], text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **more
    )
    if done.returncode != 0:
        skip(f"{' '.join(map(str, words))} failed: {(done.stdout.strip().splitlines() or ['without a word'])[-1]}")


def base_of(suite):
    """Returns a minimal Debian system, creating it on first use."""
    base = ROOT / "build" / "debian" / suite
    if not (base / "etc" / "debian_version").exists():
        print(f"making a bare Debian ({suite})", flush=True)
        base.parent.mkdir(parents=True, exist_ok=True)
        lists = [*pathlib.Path("/etc/apt/sources.list.d").glob("*"), *pathlib.Path("/etc/apt").glob("sources.list")]
        mirrors = re.findall(
            r"^(?:URIs: *|deb (?:\[.*\] )?)(http\S+/debian)/?(?: .*)?$",
            "".join(path.read_text() for path in lists),
            re.M,
        )
        with tempfile.TemporaryDirectory(dir=base.parent) as work:
            made = pathlib.Path(work) / "root"
            prepare(
                "debootstrap",
                "--variant=minbase",
                "--include=ca-certificates",
                suite,
                made,
                mirrors[0] if mirrors else "http://deb.debian.org/debian",
            )
            made.rename(base)
    return base


@contextlib.contextmanager
def machine(suite, folders=()):
    """A copy of the minimal Debian, with this machine's mirror settings, and copies of `folders` at the same paths."""
    base = base_of(suite)
    root = pathlib.Path(tempfile.mkdtemp(prefix="klamm-debian-"))
    mounts = []
    try:
        run("cp", "-a", f"{base}/.", root)
        shutil.copy("/etc/resolv.conf", root / "etc" / "resolv.conf")
        (root / "etc" / "hosts").write_text("127.0.0.1 localhost\n::1 localhost\n")  # an installed system has it
        for path in pathlib.Path("/etc/apt/apt.conf.d").iterdir():
            if "Acquire::" in path.read_text():
                shutil.copy(path, root / "etc" / "apt" / "apt.conf.d")
        certificates = pathlib.Path("/etc/ssl/certs/ca-certificates.crt")
        if certificates.exists():
            shutil.copy(certificates, root / "etc" / "ssl" / "certs")
        for kind, source, target in (
            ("proc", "proc", "proc"),
            ("sysfs", "sys", "sys"),
            (None, "/dev", "dev"),
            ("devpts", "devpts", "dev/pts"),
        ):
            prepare("mount", *(["-t", kind] if kind else ["--bind"]), source, root / target)
            mounts.append(root / target)
        for folder in folders:
            shutil.copytree(folder, root / folder.relative_to("/"), symlinks=True)
        prepare("chroot", root, "apt-get", "-o", "APT::Update::Error-Mode=any", "update", "-qq", env=ENVIRONMENT)
        yield root
    finally:
        for target in reversed(mounts):
            run("umount", "-l", target)
        shutil.rmtree(root, ignore_errors=True)


def inside(root, script):
    done = subprocess.run(
        ["chroot", root, "bash", "-c", script],
        env=ENVIRONMENT,
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )
    print(done.stdout, end="", flush=True)
    if done.returncode != 0:
        sys.exit(f"failed with exit code {done.returncode}:\n{script}")
