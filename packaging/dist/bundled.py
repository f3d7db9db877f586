"""Lists the third-party libraries in the wheel and the archive. Their licences and their SBOM both come from this list.

The versions are those that the build has installed.
"""

import dataclasses
import json
import pathlib
import re
import shutil
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
CONDA = ROOT / "build" / "env" / "dist"
VENDOR = ROOT / "tools" / "ui" / "web" / "vendor"
# The licences of packaging/third_party, in SPDX's terms. Conda's packages state their own.
STATIC_LICENCES = {
    "abseil": "Apache-2.0",
    "prometheus-cpp": "MIT",
    "re2": "BSD-3-Clause",
    "snappy": "BSD-3-Clause",
}
# The National Vulnerability Database has no package URLs. Without these names, scanners would miss its advisories.
CPE_NAMES = {
    "libboost-headers": "boost:boost",
    "libprotobuf-static": "google:protobuf",
    "lz4-c": "lz4_project:lz4",
    "openssl": "openssl:openssl",
    "snappy": "google:snappy",
    "zlib": "zlib:zlib",
    "zstd": "facebook:zstandard",
}


@dataclasses.dataclass
class Library:
    name: str
    version: str
    licence: str  # an SPDX expression
    purl: str
    licence_path: pathlib.Path  # a file or a folder


def web_libraries():
    """Yields the web console's libraries. The first line of each file names its version."""
    for name, licence, path in (("htm", "Apache-2.0", ROOT / "LICENSE"), ("preact", "MIT", VENDOR / "LICENSE.txt")):
        version = re.match(r"// \w+ ([\d.]+),", (VENDOR / f"{name}.js").read_text(encoding="utf-8"))[1]
        yield Library(name, version, licence, f"pkg:npm/{name}@{version}", path)


def conda_library(pattern):
    """Describes the installed package NAME-VERSION that matches the pattern."""
    (path,) = CONDA.glob(f"conda-meta/{pattern}-*.json")
    record = json.loads(path.read_text(encoding="utf-8"))
    name, version = record["name"], record["version"]
    # The record's own channel can be the address of a private mirror.
    purl = f"pkg:conda/{name}@{version}?build={record['build']}&channel=conda-forge&subdir={record['subdir']}"
    licences = pathlib.Path(record["extracted_package_dir"]) / "info" / "licenses"
    return Library(name, version, record["license"], purl, licences)


def native_libraries(tree):
    """Yields the libraries that the portable tree compiles in or bundles."""
    for package in (ROOT / "packaging" / "conda" / "dist.txt").read_text().split("below this line.")[1].split():
        library = conda_library(package.replace("=", "-"))
        if not library.licence_path.is_dir():
            sys.exit(f"conda's cache no longer has the licence of {library.name}; delete {CONDA} and try again")
        yield library
    runtime = conda_library("libstdcxx-devel_*")  # has the static library
    yield dataclasses.replace(runtime, name="libstdc++", licence_path=CONDA / "share" / "licenses" / "libstdc++")
    for folder in sorted((tree / "third_party" / "prefix" / "share" / "licenses").iterdir()):
        name, _, version = folder.name.rpartition("-")
        if name != "cjose":  # Klamm loads the system's copy, so scanners would report code that is not there
            yield Library(name, version, STATIC_LICENCES[name], f"pkg:generic/{name}@{version}", folder)


def write_licences(libraries, folder):
    """Adds the licence of each library, in a folder that names its version."""
    for library in libraries:
        target = folder / f"{library.name}-{library.version}"
        target.mkdir()
        if library.licence_path.is_dir():
            shutil.copytree(library.licence_path, target, dirs_exist_ok=True)
        else:
            shutil.copy(library.licence_path, target)


def component(name, version, licence, purl):
    fields = {"type": "library", "bom-ref": purl, "name": name, "version": version, "purl": purl}
    fields["licenses"] = [{"expression": licence}]
    if name in CPE_NAMES:
        fields["cpe"] = f"cpe:2.3:a:{CPE_NAMES[name]}:{version}:*:*:*:*:*:*:*"
    return fields


def write_sbom(libraries, version, path):
    """Writes the CycloneDX document for this version of Klamm."""
    klamm = component("klamm", version, "Apache-2.0", f"pkg:generic/klamm@{version}")
    components = [component(library.name, library.version, library.licence, library.purl) for library in libraries]
    sbom = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "version": 1,
        "metadata": {"component": klamm},
        "components": components,
        "dependencies": [{"ref": klamm["bom-ref"], "dependsOn": [fields["bom-ref"] for fields in components]}],
    }
    path.parent.mkdir()
    path.write_text(json.dumps(sbom, indent=2) + "\n")
