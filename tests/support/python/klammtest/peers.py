"""Fetches and builds other people's programs in build/peers. A peer that is already there is not fetched again."""

import argparse
import hashlib
import os
import re
import shutil
import signal
import subprocess
import sys
import urllib.request
import zlib
from unittest import mock

from . import kafka, languages
from .run import PEERS, ROOT

SOURCES = ROOT / "tests" / "support" / "peers"
CONFLUENT = "confluent-kafka==2.17.0"
# Since 1.15, fastavro refuses a fixed type of size 0, which Java allows and conformance.differential.avro covers.
SCHEMAS = "confluent-kafka[avro,json,protobuf]==2.17.0 fastavro==1.14.0 jsonschema-rs==0.68.0"
SERDES = "fastavro==1.17.0 protobuf==7.37.1 jsonschema-rs==0.68.0 pydantic==2.14.4 numpy==2.6.0 confluent-kafka[avro]"
AIOKAFKA = "aiokafka==0.15.0"
KAFKA_PYTHON = "kafka-python==3.0.13"
# The instrumentation allows only this version of the SDK.
OTEL_PYTHON = "pytest==9.2.0 opentelemetry-sdk==1.45.1 opentelemetry-instrumentation-confluent-kafka==0.66b1"
OTEL_CPP = {
    "libopentelemetry-cpp-headers-1.27.0-ha770c72_1": (
        "31349543e3c59c64f17e24494939a22b0e1d611bdb19d98d115775dba423cbf7"
    ),
    "libopentelemetry-cpp-1.27.0-h3133023_1": "8f9281133322e9eb0bd4a5b11330db1c14f3b40c409639dd3805251151ca52e2",
}
CONAN = "conan==2.36.0"
VCPKG = {
    "vcpkg-2023.04.15-ha770c72_2": "241bc06eb7d9cbf208eff1ac4c3f126b8c6f5081c11e15c5f64b63ccb281cf5f",
    "vcpkg-tool-2023.03.14-hcb278e6_0": "540afa9a6b8fa09937828a53d4b977b79ce6e2d24483d32236392a74bdc5ac28",
}
PYTEST = "pytest==9.2.0 pytest-xdist==3.9.0 gunicorn==27.0.1 uvloop==0.24.0 gevent==26.9.0"
CLOCKS = "freezegun==1.5.5 time-machine==3.6.0"
PACKERS = " ".join((ROOT / "packaging" / "dist" / "requirements.txt").read_text().split())
FASTAPI = "fastapi==0.172.0 starlette==1.11.2 pydantic==2.14.4 uvicorn==0.59.1 httpx2==2.19.1 fastavro==1.17.0"
MATPLOTLIB = "matplotlib==3.11.2"
PLAYWRIGHT = "playwright==1.66.1"
KAFKAJS = "kafkajs@2.2.4"
PLATFORMATIC = "@platformatic/kafka@2.20.0"
OIDC = "oauth2-mock-server@9.4.0"
VITEST = "vitest@5.1.2 vite@8.4.6"
# Versions of the formatters differ in their output, so Debian's would not do on both releases.
CLANG_FORMAT = "clang-format==23.1.8"
BLACK = "black==26.12.0"
FLAKE8 = "flake8==7.5.0"  # Debian's runs on a Python that cannot parse our code
MYPY = "mypy==2.5.0"
# What the checked sources import.
TYPED = (
    "fastavro==1.17.0 types-protobuf==7.37.0.20261227 jsonschema-rs==0.68.0 pydantic==2.14.4 pytest==9.2.0 "
    "opentelemetry-instrumentation==0.67b2"
)


def run(*command, **options):
    subprocess.run([str(word) for word in command], check=True, stdout=sys.stderr, **options)


def fetch_once(name, package, fetch):
    """Returns the folder `name`. Unless it already holds `package`, it is emptied and passed to `fetch`."""
    folder, marker = PEERS / name, PEERS / name / ".complete"
    if not marker.exists() or marker.read_text() != package:
        print(f"peers: fetching {package}", file=sys.stderr)
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        fetch(folder)
        marker.write_text(package)
    return folder


def install(folder, requirement):
    """Installs packages from PyPI into their own virtual environment, and returns the folder of its programs."""

    def fetch(venv):
        run(sys.executable, "-m", "venv", venv)
        run(venv / "bin" / "pip", "install", "-q", "--disable-pip-version-check", *requirement.split())

    return fetch_once(folder, requirement, fetch) / "bin"


def confluent():
    """Returns a Python that has confluent-kafka."""
    return install("venv", CONFLUENT) / "python3"


def schemas():
    """Returns a Python that has confluent-kafka with its serializers, and fastavro."""
    return install("schemas", SCHEMAS) / "python3"


def aiokafka():
    """Returns a Python that has aiokafka."""
    return install("aiokafka", AIOKAFKA) / "python3"


def plots():
    """Returns a Python that has matplotlib."""
    return install("plots", MATPLOTLIB) / "python3"


def kafka_python():
    """Returns a Python that has kafka-python."""
    return install("kafka-python", KAFKA_PYTHON) / "python3"


def pytest():
    """Returns a Python that has pytest, the other Python clients and what else the Python package's tests use."""
    return install("pytest", f"{PYTEST} {CLOCKS} {CONFLUENT} {AIOKAFKA} {KAFKA_PYTHON} {SERDES}") / "python3"


def otel_python():
    """Returns a Python that has OpenTelemetry's SDK, pytest, and confluent-kafka with its instrumentation."""
    return install("otel-python", f"{OTEL_PYTHON} {CONFLUENT}") / "python3"


def packers():
    """Returns a Python that can run packaging/dist/make_dist.py."""
    return install("packers", PACKERS) / "python3"


def fastapi():
    """Returns a Python that can run examples/fastapi-service and its tests."""
    return install("fastapi", f"{FASTAPI} {OTEL_PYTHON}") / "python3"


def playwright():
    """Returns the folder from which to import Playwright. It drives the system's Chromium."""
    return next(install("playwright", PLAYWRIGHT).parent.glob("lib/python*/site-packages"))


def sphinx():
    """Returns a Python that can build the documentation site."""
    pins = re.findall(r"^\S+==\S+", (ROOT / "docs" / "site" / "requirements.txt").read_text(), re.M)
    return install("sphinx", " ".join(pins)) / "python3"


def npm_install(name, packages):
    """Installs packages from npm into their own folder, and returns the folder for NODE_PATH."""

    def fetch(folder):
        quiet = ["--loglevel=error", "--no-audit", "--no-fund"]
        run("npm", "install", *quiet, "--ignore-scripts", "--prefix", folder, *packages.split())

    return fetch_once(name, packages, fetch) / "node_modules"


def kafkajs():
    return npm_install("kafkajs", KAFKAJS)


def vitest():
    """Returns a node_modules that has vitest and kafkajs."""
    return npm_install("vitest", f"{VITEST} {KAFKAJS}")


def platformatic():
    return npm_install("platformatic", PLATFORMATIC)


def oidc():
    return npm_install("oidc", OIDC)


def kafka_version():
    return next(kafka.jars().glob("kafka-clients-*.jar")).stem.removeprefix("kafka-clients-")


def streams_jar():
    """Fetches Kafka Streams. Omits RocksDB, which is large and unnecessary for in-memory stores."""
    version = kafka_version()
    artifact = f"org.apache.kafka:kafka-streams:{version}"

    def fetch(folder):
        run(
            "mvn",
            "-B",
            "-q",
            "-f",
            kafka.POM,
            "dependency:copy",
            f"-Dartifact={artifact}",
            f"-DoutputDirectory={folder}",
        )

    return fetch_once("streams", artifact, fetch) / f"kafka-streams-{version}.jar"


def compile_java(name, directory, *libraries):
    """Compiles the programs in a directory of the peers. Returns their class path, without Kafka's jars."""
    sources = sorted((SOURCES / directory).glob("*.java"))
    digest = zlib.crc32(b"".join(source.read_bytes() for source in sources))

    def build(folder):
        class_path = ":".join(map(str, [kafka.jars() / "*", *libraries]))
        run("javac", "-J-XX:TieredStopAtLevel=1", "-cp", class_path, "-d", folder, *sources)

    return [*libraries, fetch_once(name, f"the Java peers ({digest:08x})", build)]


def java_peers():
    return compile_java("java", "transactions", streams_jar())


def maven_libraries(name):
    """Fetches the dependencies of NAME/pom.xml. Returns a class path entry for all of them."""
    pom = SOURCES / name / "pom.xml"

    def fetch(folder):
        options = ["-DincludeScope=runtime", f"-DoutputDirectory={folder}"]
        run("mvn", "-B", "-q", "-f", pom, "dependency:copy-dependencies", *options)

    return fetch_once(name, f"the jars of {name} ({zlib.crc32(pom.read_bytes()):08x})", fetch) / "*"


def junit():
    """Returns a pom.xml with JUnit and Kafka's client. Maven has fetched all that it needs to test that project."""
    text = (SOURCES / "junit" / "pom.xml").read_text().replace("KAFKA_VERSION", kafka_version())

    def fetch(folder):
        (folder / "pom.xml").write_text(text)
        run("mvn", "-B", "-q", "test", "dependency:copy-dependencies", cwd=folder)

    return fetch_once("junit", f"JUnit ({zlib.crc32(text.encode()):08x})", fetch) / "pom.xml"


def spring():
    return compile_java("spring-peer", "spring", maven_libraries("spring"))


def otel_java():
    return compile_java("otel-peer", "otel", maven_libraries("otel"))


def avro():
    return maven_libraries("avro")


def list_loaded_classes(folder):
    """Runs a broker and the most used tools. Each JVM writes the classes that it loads to a file in `folder`."""
    options = f'"-XX:DumpLoadedClassList={folder}/%p.list"'
    with mock.patch.dict(os.environ, JDK_JAVA_OPTIONS=options, KLAMM_SHORT_LIVED_KAFKA="1"):
        with kafka.SmallKafkaCluster(home=folder / "run").start() as cluster:
            topic = ("--bootstrap-server", cluster.bootstrap, "--topic", "t")
            kafka.java_tool("kafka-topics", *topic, "--create")
            kafka.java_tool("kafka-verifiable-producer", *topic, "--max-messages", 1)
            kafka.java_tool("kafka-console-consumer", *topic, "--from-beginning", "--max-messages", 1)


def merged(lists):
    """Joins class lists. Drops a line that a kill has cut short, and the ids, which are valid only within one list."""
    lines = (line for path in lists for line in path.read_text().split("\n")[:-1] if " source: " not in line)
    return "".join(dict.fromkeys(re.sub(r" id: \d+$", "", line) + "\n" for line in lines))


def build_class_archive(folder):
    list_loaded_classes(folder)
    (folder / "classes").write_text(merged(sorted(folder.glob("*.list"))))
    subprocess.run(
        [
            "java",
            "-Xshare:dump",
            "-Xmx512m",
            f"-XX:SharedClassListFile={folder}/classes",
            f"-XX:SharedArchiveFile={folder}/partial",
            "-cp",
            f"{kafka.LIBS}/*",
        ],
        check=True,
        capture_output=True,
    )
    (folder / "partial").rename(kafka.CLASS_ARCHIVE)


def apache_kafka():
    """Fetches the jars and builds a class data archive, which halves the CPU time that a JVM needs to start."""
    marker = kafka.jars() / ".complete"
    # The JVM ignores an archive that was built with a different JVM or different jars.
    jvm = subprocess.run(["java", "--full-version"], check=True, capture_output=True, text=True).stdout
    digest = zlib.crc32(f"{jvm} {kafka.LIBS} {marker.stat().st_mtime}".encode())
    try:
        fetch_once(
            kafka.CLASS_ARCHIVE.parent.name, f"an archive of Kafka's classes ({digest:08x})", build_class_archive
        )
    except (subprocess.SubprocessError, AssertionError) as error:
        print(f"peers: Java programs will start slowly without a class archive: {error}", file=sys.stderr)


def older_kafka():
    """Fetches the older brokers that CI runs. `./dev kafka up` fetches any other."""
    return [kafka.older_jars(version) for version in ("2.8.2", "3.9.1")]


def clang_format():
    return install("format", CLANG_FORMAT) / "clang-format"


def black():
    return install("black", BLACK) / "black"


def flake8():
    return install("flake8", FLAKE8) / "flake8"


def mypy():
    return install("mypy", f"{MYPY} {TYPED}") / "mypy"


def linters():
    return clang_format(), black(), flake8(), mypy()


def go_build(*arguments: object, module: str, **variables: str) -> None:
    """Runs `go build` in a module of the peers, with these environment variables."""
    environment = {**os.environ, "CGO_ENABLED": "0", **variables}
    run("go", "build", "-buildvcs=false", *arguments, cwd=SOURCES / module, env=environment)


def go_program(name, **variables):
    """Builds the Go module in a directory of the peers, with these environment variables. Returns the program."""
    program = PEERS / name
    newest = max(path.stat().st_mtime for path in (SOURCES / name).iterdir())
    if not program.exists() or program.stat().st_mtime <= newest:
        print(f"peers: building the Go peer {name}", file=sys.stderr)
        go_build("-o", program, ".", module=name, **variables)
    return program


def franz():
    return go_program("franz")


def franz_program(source):
    """Builds one Go file with the modules of the peer franz. Returns the program."""

    def build(folder):
        go_build("-o", folder, source, module="franz")

    digest = zlib.crc32(source.read_bytes() + (SOURCES / "franz" / "go.mod").read_bytes())
    return fetch_once(f"{source.stem}-go", f"{source.name} ({digest:08x})", build) / source.stem


def confluent_go():
    return go_program("confluent_go", CGO_ENABLED="1")  # it links librdkafka


def franz_sr():
    """Returns the program that has franz-go's Schema Registry package."""
    return go_program("franz_sr")


def kotel():
    """Returns the program that has franz-go's OpenTelemetry plugin."""
    return go_program("kotel")


def unpack_conda_packages(folder, packages):
    """Unpacks conda-forge's packages for Linux on x86-64, given as {name with build: SHA-256}."""
    for package, pinned in packages.items():
        url = f"https://conda.anaconda.org/conda-forge/linux-64/{package}.conda"
        with urllib.request.urlopen(url, timeout=60) as response:
            archive = response.read()
        if hashlib.sha256(archive).hexdigest() != pinned:
            sys.exit(f"peers: the SHA-256 of {url} is not {pinned}")
        (folder / "archive").write_bytes(archive)
        for layer in ("archive", f"pkg-{package}.tar.zst"):
            run("cmake", "-E", "tar", "xf", layer, cwd=folder)


def otel_cpp():
    """Unpacks OpenTelemetry's C++ headers, and its libraries for Linux on x86-64."""
    return fetch_once("otel-cpp", " ".join(OTEL_CPP), lambda folder: unpack_conda_packages(folder, OTEL_CPP))


def conan():
    """Returns the folder that has the program conan."""
    return install("conan", CONAN)


def vcpkg():
    """Returns a VCPKG_ROOT for Linux on x86-64."""

    def fetch(folder):
        unpack_conda_packages(folder, VCPKG)
        (folder / "bin" / "vcpkg").rename(folder / "share" / "vcpkg" / "vcpkg")

    return fetch_once("vcpkg", " ".join(VCPKG), fetch) / "share" / "vcpkg"


def boost():
    """Unpacks Debian's newest Boost headers. Installing them on Debian 12 would remove Boost 1.74."""

    def fetch(folder):
        search = ["apt-cache", "search", "--names-only", r"^libboost1\.[0-9]+-dev$"]
        lines = subprocess.run(search, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()
        if not lines:
            sys.exit("peers: apt lists no Boost package; run apt-get update")
        run("apt-get", "download", "-qq", max(lines).split()[0], cwd=folder)
        package = next(folder.glob("*.deb"))
        run("dpkg-deb", "--extract", package, folder)
        package.unlink()

    return fetch_once("boost", "Boost", fetch)


def header_archives():
    """Downloads the archives of KLAMM_DOWNLOAD_HEADERS. The script skips those that are there."""
    script = ROOT / "libclient" / "cmake" / "klamm_download.cmake"
    run("cmake", f"-DKLAMM_ARCHIVE_DIR={PEERS / 'headers'}", "-P", script)


JAVA_PEERS = {
    "kafka": apache_kafka,
    "olderkafka": older_kafka,
    "avro": avro,
    "streams": java_peers,
    "spring": spring,
    "junit": junit,
    "oteljava": otel_java,
}
GO_PEERS = {"confluentgo": confluent_go, "franz": franz, "franzsr": franz_sr, "kotel": kotel}
NODE_PEERS = {"kafkajs": kafkajs, "vitest": vitest, "platformatic": platformatic, "oidc": oidc}
USERS_OF = {languages.JAVA: JAVA_PEERS, languages.MAVEN: JAVA_PEERS, languages.GO: GO_PEERS, languages.NODE: NODE_PEERS}
FETCHERS = {
    **JAVA_PEERS,
    **GO_PEERS,
    **NODE_PEERS,
    "confluent": confluent,
    "schemas": schemas,
    "aiokafka": aiokafka,
    "kafkapython": kafka_python,
    "pytest": pytest,
    "plots": plots,
    "fastapi": fastapi,
    "packers": packers,
    "chromium": playwright,
    "sphinx": sphinx,
    "otelcpp": otel_cpp,
    "otelpython": otel_python,
    "boost": boost,
    "conan": conan,
    "vcpkg": vcpkg,
    "headers": header_archives,
    "linters": linters,
}


def main():
    parser = argparse.ArgumentParser("python3 -m klammtest.peers", description=__doc__)
    parser.add_argument("names", nargs="+", choices=FETCHERS, metavar="NAME", help=", ".join(FETCHERS))
    names = parser.parse_args().names
    languages.require(*(tool for tool, users in USERS_OF.items() if users.keys() & names))
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))  # lets apache_kafka() stop its broker
    PEERS.mkdir(parents=True, exist_ok=True)
    for name in names:
        FETCHERS[name]()


if __name__ == "__main__":
    main()
