"""The public names: Python exports nothing by accident, and C and Python call things what C++ calls them."""

import ast
import dataclasses
import pathlib
import re

import pytest
from klammtest.run import ROOT, run

import klamm
from klamm import _c as c
from klamm import serdes, testing

PACKAGE = pathlib.Path(klamm.__file__).parent
MODULES = sorted(str(path.relative_to(PACKAGE)) for path in PACKAGE.rglob("*.py") if not re.match("_[^_]", path.name))
HEADERS = [*ROOT.glob("libclient/include/**/*.h"), *ROOT.glob("broker-ref/include/**/*.h")]
CXX = re.sub("//.*", "", "".join(path.read_text() for path in HEADERS))
DOCUMENTED = set(re.findall(r"\w+", " ".join(re.findall("`(.*?)`", (ROOT / "docs" / "compatibility.md").read_text()))))
ADVICE = "use the name that C++ has, or list the difference in docs/compatibility.md"


def unknown_to(classes, names):
    """Returns the names that these C++ classes lack, apart from case and from the documented differences."""
    bodies = re.findall(rf"(?ms)^(?:class|struct) (?:KLAMM_EXPORT )?(?:{classes}) [^;]*?{{(.*?)^}};", CXX)
    assert bodies and names, classes
    members = set(re.findall(r"(\w+)(?:\(| =|;)", "".join(body.split("\n private:")[0] for body in bodies).lower()))
    return sorted(name for name in names if name.replace("_", "").lower() not in members and name not in DOCUMENTED)


def public_names(kind):
    fields = [field.name for field in dataclasses.fields(kind)] if dataclasses.is_dataclass(kind) else []
    return {name for name in (*dir(kind), *fields) if name[0] != "_" and not hasattr(tuple, name)}


@pytest.mark.parametrize("module", MODULES)
def test_a_public_module_defines_only_what_it_exports(module):
    """Reads the source, because some modules need optional packages."""
    defined = {}
    for node in ast.parse((PACKAGE / module).read_text()).body:
        for target in getattr(node, "targets", [getattr(node, "target", node)]):
            defined[getattr(target, "id", getattr(target, "name", "_"))] = node
    exported = set(ast.literal_eval(defined["__all__"].value))
    assert {name for name in defined if not name.startswith(("_", "pytest_"))} <= exported


@pytest.mark.parametrize("module", [klamm, klamm.aio, serdes], ids=lambda module: module.__name__)
def test_pythons_classes_have_the_names_of_cxx(module):
    wrong = []
    for name in filter(lambda name: name[0].isupper(), module.__all__):
        if re.search(rf"(?m)^(class|struct) (KLAMM_EXPORT )?{name} ", CXX):
            members = public_names(getattr(module, name))
            wrong += [f"{name}.{member}" for member in members and unknown_to(name, members)]
        elif f"enum class {name} " not in CXX and name not in DOCUMENTED:
            wrong.append(name)
    assert not wrong, ADVICE


def test_the_test_kits_have_the_same_names():
    assert not unknown_to("Embedded|Faults", public_names(testing.Cluster)), ADVICE
    for kind in testing.RequestFilter, testing.RecordedRequest:
        assert not unknown_to(kind.__name__, kind.__annotations__), ADVICE


@pytest.mark.parametrize("client", ["producer", "consumer", "share_consumer", "parallel_consumer", "admin", "config"])
def test_the_functions_of_c_have_the_names_of_cxx(client):
    names = [name.removeprefix(f"{client}_") for name in vars(c) if name.startswith(f"{client}_")]
    assert not unknown_to(client.title().replace("_", ""), names), ADVICE


def test_a_client_has_no_public_state():
    config = {"bootstrap.servers": "127.0.0.1:1", "group.id": "g"}
    for kind in klamm.Producer, klamm.Consumer, klamm.ShareConsumer, klamm.Admin:
        with kind(config) as client:
            assert public_names(client) == public_names(kind)


def test_the_extension_exports_only_its_entry_point():
    symbols = run("nm", "-D", "--defined-only", klamm._native.__file__).stdout.decode()
    assert re.findall(r" ([a-zA-Z]\w+)$", symbols, re.M) == ["PyInit__native"]


def test_the_version_is_that_of_the_project():
    assert f"project(klamm VERSION {klamm.__version__} " in (ROOT / "CMakeLists.txt").read_text()
