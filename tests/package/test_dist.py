#!/usr/bin/env python3
"""Uses the wheel, the archive and the container image as a new user would.

usage: test_dist.py local BUILD_TREE   packs the build, and uses the wheel and the archive on this machine
       test_dist.py oldest FOLDER      checks the symbols and SBOMs in FOLDER, and uses it with glibc 2.28
       test_dist.py sources FOLDER     checks a release's checksums, and compiles and uses its source distribution
       test_dist.py bare FOLDER        uses the binaries on a bare Debian 12 and 13, then builds and runs the image
       test_dist.py image FOLDER       only builds and runs the image

The last two need root, debootstrap, mounts and Debian's mirror; otherwise they exit with 77.
"""

import json
import os
import pathlib
import re
import shutil
import sys
import tempfile
import zipfile

from bare_debian import ENVIRONMENT, inside, machine, run
from commands import expect, expect_hardened
from klammtest import peers
from klammtest.run import ROOT, sandbox

# Each script starts in a folder with the wheel, the archive and the files of copy_sources().
PRELUDE = r"""
set -euo pipefail
trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT
trap 'echo "failed: $BASH_COMMAND"; tail -n 20 *.log' ERR
install_packages() { apt-get install -y -qq --no-install-recommends "$@" &>apt.log; }
only_bundled() {
  ldd "$@" | awk -v own="$(pwd -P)/" \
    '/=>/ && index($3, own) != 1 && $1 !~ /^lib(c|m|dl|rt|pthread|gcc_s|stdc\+\+)\.so/ { exit 1 }'
}
"""

# The store's certificate is encrypted with RC2, which only OpenSSL's legacy provider has.
UNPACK = r"""
mkdir "moved here" sdk
for folder in "moved here" sdk; do tar -xzf klamm-*-linux-*.tar.gz -C "$folder" --strip-components 1; done
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out certificate.pem \
  -subj /CN=test -addext subjectAltName=IP:127.0.0.1 2>openssl.log
openssl pkcs12 -export -legacy -in certificate.pem -inkey key.pem -passout pass:secret -out old.p12
printf '%s\n' listeners=SSL://127.0.0.1:0 ssl.keystore.location=old.p12 ssl.keystore.password=secret >tls.properties
mkfifo ready
"""

ARCHIVE = r"""
PATH="$PWD/moved here/bin:$PWD/moved here/bin/kafka:$PATH"
only_bundled sdk/bin/klamm sdk/bin/klamm-broker sdk/lib/*.so*
klamm broker tls.properties --data "$(mktemp -dp .)" >ready 2>broker.log &
read -r -t 120 _ address <ready
topic=(--bootstrap-server "$address" --topic orders --command-property security.protocol=SSL)
echo tea | SSL_CERT_FILE=certificate.pem klamm-console-producer "${topic[@]}"
consume() { kafka-console-consumer.sh "${topic[@]}" --partition 0 --offset 0 --max-messages 1 "$@" 2>consumer.log; }
test "$(SSL_CERT_FILE=certificate.pem consume)" = tea
klamm explore --setup 'klamm topics --create --topic t' --check 'klamm tail t | grep tea' -- klamm send t tea &>run.log
"""

# Continues ARCHIVE. pkg-config sees only the archive's files, so they must require no other package.
SDK = r"""
flags() { PKG_CONFIG_LIBDIR=sdk/lib/pkgconfig pkg-config --cflags --libs "$@"; echo "-Wl,-rpath,$PWD/sdk/lib"; }
flags klamm klamm_broker klamm_serdes klamm_registry >/dev/null
cmake -S c-producer -B c-build "-DCMAKE_PREFIX_PATH=$PWD/moved here" >cmake.log; cmake --build c-build >cmake.log
${CC:-cc} ${CFLAGS:-} c-producer/main.c $(flags klamm-c) -o c-program
klamm broker --port 0 >ready 2>plain.log &
read -r -t 120 _ plain <ready
for program in c-build/c-producer ./c-program; do echo tea | $program "$plain" drinks >c.log; done
test "$(klamm get-offsets --bootstrap-server "$plain" --topic drinks)" = drinks:0:2
"""

# The limit is on processor time, which other jobs do not stretch.
CXX_ON_BARE = r"""
install_packages make libc6-dev libgtest-dev libcurl4
export PATH=$PATH:$TOOLS/user-gxx/bin:$TOOLS/user-cmake/bin CC=gcc CXX=g++ {C,CXX}FLAGS=--sysroot=/
for header in openssl/ssl.h fmt/core.h zlib.h zstd.h; do test ! -e /usr/include/$header; done
TIMEFORMAT='%0R %0U %0S'
{ time {
  cmake -S downstream -B cxx-build "-DCMAKE_PREFIX_PATH=$PWD/moved here" &>cmake.log
  cmake --build cxx-build --target client embedded &>cmake.log
}; } 2>seconds
read -r real user system <seconds
echo "a C++ program and a GoogleTest were built in $real s ($((user + system)) s of processor time)"
test $((user + system)) -lt 60
cmake --build cxx-build --target schemas &>cmake.log
ctest --test-dir cxx-build --output-on-failure --no-tests=error >ctest.log
install_packages pkg-config
"""

# Continues SDK. The second build exports the program's static OpenSSL, which would replace symbols of the same names.
NEIGHBOURS_ON_BARE = r"""
cxx-build/client "$plain" >client.log
install_packages libssl-dev libfmt-dev
g++ $CXXFLAGS -std=c++23 -c neighbours.cc -Isdk/include
for own in '-lssl -lcrypto' '-rdynamic -l:libssl.a -l:libcrypto.a -l:libz.so.1 -l:libzstd.so.1'; do
  g++ $CXXFLAGS neighbours.o $(flags klamm) $own -lfmt -o neighbours
  SSL_CERT_FILE=certificate.pem ./neighbours "$address" >neighbours.log
done
"""

# Continues ARCHIVE. The second half arranges the trusted certificates as Debian and then as RHEL does.
ARCHIVE_ON_BARE = r"""
test -z "$(command -v cc gcc clang python3)"
printf '%s\n' listeners=SASL_PLAINTEXT://:0 sasl.enabled.mechanisms=OAUTHBEARER \
  sasl.oauthbearer.{jwks.endpoint.url=https://localhost/,expected.audience=a,expected.issuer=b} >oauth.properties
klamm-broker oauth.properties --data oauth-data 2>oauth.log && false
grep -q 'install the package lib' oauth.log
test -z "$(consume || true)"
cp -a /etc/ssl{,.away}; cp certificate.pem /usr/local/share/ca-certificates/test.crt; update-ca-certificates &>ca.log
test "$(consume)" = tea
rm -r /etc/ssl; mv /usr/lib/ssl{,.away}
install -D certificate.pem /etc/pki/tls/certs/ca-bundle.crt
test "$(consume)" = tea
mv /usr/lib/ssl{.away,}; mv /etc/ssl{.away,}
"""

PYTHON_ON_BARE = r"""
install_packages libcurl4
test -z "$(command -v cc gcc clang)"
$TOOLS/user-python/bin/python3 -m venv venv
cp -r pytest/* venv/lib/*/site-packages
"""

WHEEL = r"""
venv/bin/python3 -m pip install -q --no-index klamm-*-cp315-abi3-*.whl
test -s venv/lib/*/site-packages/klamm-*.dist-info/licenses/packaging/NOTICES.txt
only_bundled venv/lib/*/site-packages/klamm/{_native.abi3.so,bin/*}
timeout 300 venv/bin/python3 -m pytest -q -p no:cacheprovider wheel_smoke.py
"""

# Every package has a checksum and the programs' version, and the sources can be configured without Git.
RELEASE = r"""
version=$(sdk/bin/klamm --version | cut -d' ' -f2)
sha256sum --quiet --check SHA256SUMS
for file in klamm-$version{.tar.gz,-linux-*.tar.gz,-*.whl} NOTES.md; do grep -qF "  $file" SHA256SUMS; done
tar -xzf klamm-$version.tar.gz
grep -qx "Version: $version" klamm-$version/PKG-INFO
for top in klamm-$version sdk/licenses; do test -s $top/packaging/NOTICES.txt; done
klamm-$version/dev help >/dev/null
cmake -S klamm-$version -B from-sources -G Ninja -DKLAMM_BUILD_TESTS=OFF &>cmake.log
"""

# Continues RELEASE.
SOURCES = r"""
echo "pip compiles the source distribution: 10 to 25 minutes on two cores"
venv/bin/python3 -m pip install klamm-$version.tar.gz &>pip.log
timeout 300 venv/bin/python3 -m pytest -q -p no:cacheprovider wheel_smoke.py
"""

# Runs everything with the loader and the libraries of the compiler's sysroot. Only C++ programs get a libstdc++.
OLDEST = r"""
sysroot=$(g++ -print-sysroot)
mkdir runtime; cp "$sysroot"/../../lib/libgcc_s.so.1 runtime
loader=("$sysroot"/lib64/ld-2.28.so --inhibit-cache --library-path "$sysroot/lib64:$PWD/runtime")
old() { "${loader[@]}" "$@"; }
only_old() { old --list "$1" | tee libraries.log | awk '/=>/ && $3 !~ /sysroot|runtime|sdk/ { exit 1 }'; }
for file in sdk/bin/klamm sdk/bin/klamm-broker sdk/lib/libklamm-c.so; do only_old $file; done
"${loader[@]}" sdk/bin/klamm-broker tls.properties --data old-data >ready 2>broker.log &
read -r -t 120 _ address <ready
echo tea | SSL_CERT_FILE=certificate.pem old sdk/bin/klamm console-producer --bootstrap-server "$address" \
  --topic orders --command-property security.protocol=SSL
"${loader[@]}" sdk/bin/klamm-broker --port 0 >ready 2>plain.log &
read -r -t 120 _ plain <ready
gcc c-producer/main.c -Isdk/include -Lsdk/lib -lklamm-c -o c-program
unset_rpath() { patchelf --set-rpath "$PWD/sdk/lib" "$1"; }  # the compiler adds the environment's libraries
unset_rpath c-program; only_old ./c-program; echo tea | old ./c-program "$plain" drinks >c.log
python3 -m zipfile -e klamm-*-manylinux_2_28_*.whl wheel
PYTHONPATH=wheel old "$(command -v python3)" -c "import klamm
with klamm.Producer({'bootstrap.servers': '$plain'}) as producer: producer.send('drinks', b'tea')"
test "$(old sdk/bin/klamm get-offsets --bootstrap-server "$plain" --topic drinks)" = drinks:0:2

cp "$sysroot"/../../lib/libstdc++.so.6 runtime
for file in sdk/lib/*.so; do only_old "$file"; done
g++ -std=c++23 -pthread downstream/client.cc -Isdk/include -Lsdk/lib -lklamm -o client
unset_rpath client; only_old ./client; old ./client "$plain" >client.log
"""

# Starts each script that runs inside the image.
IN_IMAGE = r"""
await() { for _ in $(seq 600); do nc -z localhost "$1" && return; sleep 0.2; done; false; }
start() { /etc/kafka/docker/run &>broker.log & await 9092; }
stop() { kill $!; wait $!; }
tool() { "/opt/kafka/bin/kafka-$1.sh" "${@:2}" --bootstrap-server localhost:9092 2>>tools.log; }
"""

# A compose service for apache/kafka. Its volume at /var/lib/kafka/data belongs to root, as Docker creates a missing
# folder of the host. In the cluster, node 1 starts with a peer whose name does not resolve, as happens with compose.
AS_APACHE = r"""
test "$(id -un)" = appuser
grep -q openssl /opt/kafka/klamm.cdx.json
/etc/kafka/docker/run &>broker.log && false
grep -q 'cannot write to /var/lib/kafka/data' broker.log
export KAFKA_LOG_DIRS=/tmp/single
KAFKA_PORT=tcp://10.0.0.1:9092 start; echo tea | tool console-producer --topic orders
stop
start; [[ $(tool broker-api-versions) == "localhost:9092 (id: 1"* ]]
test "$(tool console-consumer --topic orders --from-beginning --max-messages 1)" = tea
stop

echo default.replication.factor=2 >/mnt/shared/config/server.properties
export KAFKA_PROCESS_ROLES=broker,controller KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
export KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:19091,2@localhost:19092,3@absent.invalid:19093
for node in 1 2; do
  KAFKA_NODE_ID=$node KAFKA_LISTENERS=PLAINTEXT://:909$node,CONTROLLER://:1909$node \
    KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:909$node KAFKA_LOG_DIRS=/tmp/data/$node \
    /etc/kafka/docker/run &>node$node.log &
done
await 9091; await 9092; echo tea | tool console-producer --topic orders
[[ $(tool topics --describe) == *"ReplicationFactor: 2"* ]]
"""

# The variables of a compose service for one node. Files for both images have these, and no KAFKA_LOG_DIRS.
SERVICE = r"""
export CLUSTER_ID=MkU3OEVBNTcwNTJENDM2Qk KAFKA_NODE_ID=1 KAFKA_PROCESS_ROLES=broker,controller
export KAFKA_LISTENERS=PLAINTEXT://localhost:29092,CONTROLLER://localhost:29093,HOST://0.0.0.0:9092
export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:29092,HOST://localhost:9092
export KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT
export KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:29093
export KAFKA_INTER_BROKER_LISTENER_NAME=PLAINTEXT KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1
"""

# Continues SERVICE with the paths of confluentinc/cp-kafka. The guide offers the loop instead of cub kafka-ready.
AS_CONFLUENT = r"""
export KAFKA_CONFLUENT_LICENSE_TOPIC_REPLICATION_FACTOR=1 KAFKA_JMX_PORT=9101 KAFKA_JMX_HOSTNAME=localhost
/etc/confluent/docker/run &>broker.log &
timeout 120 bash -c 'until kafka-topics --bootstrap-server localhost:29092 --list; do sleep 1; done' &>ready.log
/bin/kafka-broker-api-versions --bootstrap-server localhost:9092 >/dev/null
tool() { "/usr/bin/kafka-$1" "${@:2}" --bootstrap-server localhost:29092 2>>tools.log; }
"""

# Continues SERVICE for a file that mounts the default folder of apache/kafka. Here /var/lib/kafka/data has the owner
# that the image gave it, as a new named volume does.
AS_APACHE_IN_TMP = r"""
test -w /var/lib/kafka/data
start
"""

# Continues SERVICE for a file that mounts a server.properties without a directory.
WITH_FILE = r"""
echo num.partitions=2 >/mnt/shared/config/server.properties
start
"""

WRITE = "echo tea | tool console-producer --topic orders; stop"
READ = 'test "$(tool console-consumer --topic orders --from-beginning --max-messages 1 --timeout-ms 30000)" = tea'

CONDA = ROOT / "build" / "env" / "dist"
BUNDLED = """abseil asio cli11 htm libboost-headers libdeflate libprotobuf-static libstdc++ lz4-c nlohmann_json
    openssl preact prometheus-cpp re2 snappy xxhash zlib zstd"""


def copy_sources(folder):
    for name in ("wheel_smoke.py", "neighbours.cc"):
        shutil.copy(ROOT / "tests" / "package" / name, folder)
    for source in (ROOT / "tests" / "package" / "downstream", ROOT / "examples" / "c-producer"):
        shutil.copytree(source, folder / source.name)


def run_script(script, work, environment=None):
    (work / "script").write_text(PRELUDE + UNPACK + script)
    run("bash", "script", cwd=work, env={"PATH": os.environ["PATH"], **(environment or {}), "TMPDIR": work})


def make_venv(work):
    run(peers.pytest(), "-m", "venv", "--without-pip", work / "venv")
    own, with_pytest = (next(venv.glob("lib/*/site-packages")) for venv in (work / "venv", peers.pytest().parents[1]))
    (own / "pytest.pth").write_text(str(with_pytest))


def read_sbom(work):
    """Returns {name: version} from the SBOM, which must be the same in the unpacked archive and in the wheel."""
    text = (work / "sdk" / "klamm.cdx.json").read_text()
    (info,) = (path for path in zipfile.Path(next(work.glob("*.whl"))).iterdir() if path.name.endswith(".dist-info"))
    expect((info / "sboms" / "klamm.cdx.json").read_text() == text, "the wheel and the archive have different SBOMs")
    expect(not re.search(r'"/|://', text), "the SBOM has a path or an address")
    components = json.loads(text)["components"]
    for fields in components:
        name, version = fields["name"], fields["version"]
        expect(fields["licenses"][0]["expression"], f"the SBOM has no licence for {name}")
        expect(f"@{version}" in fields["purl"], f"the purl of {name} lacks its version")
        for licences in (work / "sdk" / "licenses", info / "licenses"):
            expect(any((licences / f"{name}-{version}").iterdir()), f"{licences} lacks {name}")
    return {fields["name"]: fields["version"] for fields in components}


def web_versions():
    text = "".join(path.read_text(encoding="utf-8") for path in ROOT.glob("tools/ui/web/vendor/*.js"))
    return {name.lower(): version for name, version in re.findall(r"^// (\w+) ([\d.]+),", text, re.M)}


def check_portable_sbom(work):
    """Compares the SBOM with the pinned versions, the compiler, and the shared libraries that were really packed."""
    listed = read_sbom(work)
    static = (ROOT / "packaging" / "third_party" / "CMakeLists.txt").read_text()
    pinned = {
        **dict(re.findall(r"^library\((\S+) \S+_([\d.]*\d)", static, re.M)),
        **dict(re.findall(r"^(\S+)=(.*)", (ROOT / "packaging" / "conda" / "dist.txt").read_text(), re.M)),
        **web_versions(),
        "libstdc++": run(CONDA / "bin" / "g++", "-dumpfullversion", capture_output=True).stdout.strip(),
    }
    expected = {name: pinned[name] for name in BUNDLED.split()}
    expect(listed == expected, f"the SBOM and the build differ in {sorted(listed.items() ^ expected.items())}")
    records = [json.loads(path.read_text(encoding="utf-8")) for path in CONDA.glob("conda-meta/*.json")]
    owners = {file: record for record in records for file in record["files"]}
    for path in work.glob("sdk/lib/libklamm-*"):
        if not path.name.startswith("libklamm-c."):
            owner = owners[f"lib/lib{path.name.removeprefix('libklamm-')}"]
            name = "zlib" if owner["name"] == "libzlib" else owner["name"]  # conda-forge splits that package
            expect(listed.get(name) == owner["version"], f"the SBOM lacks {name} {owner['version']} ({path.name})")
    crypto = next(work.glob("sdk/lib/libklamm-crypto.*")).read_bytes()
    expect(f"OpenSSL {listed['openssl']} ".encode() in crypto, "the SBOM names another OpenSSL than the bundled one")


def local(tree, work):
    made, work = work / "made", work / "release"
    run(peers.packers(), ROOT / "packaging" / "dist" / "make_dist.py", tree, made)
    run(peers.packers(), ROOT / "packaging" / "release.py", "collect", work, *made.iterdir())
    copy_sources(work)
    make_venv(work)
    run_script(ARCHIVE + SDK + WHEEL + RELEASE, work)
    expect(read_sbom(work) == web_versions(), "the SBOM must have the web console's libraries")


def sources(folder, work):
    shutil.copytree(folder, work, dirs_exist_ok=True)
    copy_sources(work)
    make_venv(work)
    run_script(RELEASE + SOURCES, work, os.environ)  # pip needs this machine's network settings
    print("checked the checksums, and installed and used the source distribution")


def check_binary(path):
    """A binary must exchange only Klamm's own symbols and the runtime's with the process, and know no build folder."""
    expect(bytes(ROOT) not in path.read_bytes(), f"{path.name} names {ROOT}")
    nm = next(CONDA.glob("bin/*-linux-gnu-nm"))
    symbols = run(nm, "--dynamic", "--with-symbol-versions", path, capture_output=True).stdout
    names = re.findall(r"^.{16} [^Aw] (\S+)", symbols, re.M)
    foreign = [name for name in names if not re.search(r"klamm|@(GLIBC|GCC|CXXABI)|^_?Py|^_init$|^_fini$", name)]
    expect(not foreign, f"{path.name} shares symbols with other libraries: {foreign[:20]}")


def expect_old_runtime(path):
    """RHEL 8, the oldest system with glibc 2.28, has the libgcc_s of GCC 8, and no libstdc++ that we could use."""
    needs = run(next(CONDA.glob("bin/*-linux-gnu-readelf")), "--version-info", path, capture_output=True).stdout
    newer = re.findall(r"Name: (GCC_(?:9|\d\d)\.\S+|GLIBCXX\S+|CXXABI\S+)", needs)
    expect(not newer, f"{path.name} needs {newer}")


def oldest(folder, work):
    shutil.copytree(folder, work, dirs_exist_ok=True)
    copy_sources(work)
    run_script(OLDEST, work)
    for top in (work / "sdk", work / "wheel" / "klamm"):
        for path in (top / "bin" / "klamm", top / "bin" / "klamm-broker", *top.rglob("*.so*")):
            check_binary(path)
        for path in (top / "bin" / "klamm", top / "bin" / "klamm-broker", *top.glob("lib/libklamm-c.so.*")):
            expect_hardened(path)
            expect_old_runtime(path)
    check_portable_sbom(work)
    print("used the archive and the wheel with glibc 2.28")


def bare(folder, work):
    """The programs and the wheel run without GCC 16. Users of the SDK and the wheel bring a compiler and Python."""
    tools = "gxx", "cmake", "python"  # each in its own environment, or g++ would find the others' OpenSSL
    pins = dict(re.findall(r"^(\S+)=(.*)", (ROOT / "packaging" / "conda" / "dist.txt").read_text(), re.M))
    for tool in tools:
        (work / f"user-{tool}.txt").write_text(f"{tool}={pins[tool]}\n")
        run(ROOT / "packaging" / "conda" / "create", work / f"user-{tool}.txt")
    script = UNPACK + ARCHIVE + ARCHIVE_ON_BARE + CXX_ON_BARE + SDK + NEIGHBOURS_ON_BARE
    for suite in ("bookworm", "trixie"):
        for part in (script, UNPACK + PYTHON_ON_BARE + WHEEL):
            with machine(suite, [CONDA.parent / f"user-{tool}" for tool in tools]) as root:
                copy_sources(shutil.copytree(folder, root / "dist"))
                shutil.copytree(next(peers.pytest().parents[1].glob("lib/*/site-packages")), root / "dist" / "pytest")
                inside(root, f"TOOLS={CONDA.parent}; cd /dist" + PRELUDE + part)
        print(f"used the archive and the wheel on a bare Debian ({suite})", flush=True)
    image(folder, work)


def new_volume(folder, owner):
    folder.mkdir(mode=0o755)
    os.chown(folder, owner, 0)
    return folder


def image(folder, work):
    """Needs neither a registry nor a container engine: the base is the bare Debian, and buildah uses chroot."""
    buildah = ["buildah", "--storage-driver", "vfs", "--root", work / "storage", "--runroot", work / "run"]
    options = {"env": {**ENVIRONMENT, "BUILDAH_ISOLATION": "chroot"}, "cwd": work / "context"}
    shutil.copytree(folder, work / "context" / "build" / "dist")
    recipe = shutil.copytree(ROOT / "packaging" / "container", work / "context" / "packaging" / "container")
    shutil.copy(ROOT / ".dockerignore", work / "context")
    with machine("bookworm") as root:
        run("tar", "--one-file-system", "--exclude=*.deb", "-cf", work / "base.tar", "-C", root, ".")
    for command in (
        ["from", "--name", "base", "scratch"],
        ["add", "-q", "base", work / "base.tar", "/"],
        ["commit", "-q", "--rm", "base", "base"],
        ["build", "-q", "--build-arg", "BASE=localhost/base", "-f", recipe / "Containerfile", "-t", "klamm", "."],
    ):
        run(*buildah, *command, **options)

    def in_new_container(script, volume, path):
        run(*buildah, "from", "--name", "klamm", "localhost/klamm", **options)
        words = ["run", "--volume", f"{volume}:{path}", "klamm", "bash", "-c", "cd /tmp" + PRELUDE + IN_IMAGE + script]
        run(*sandbox(), *buildah, *words, timeout=600, **options)
        run(*buildah, "rm", "klamm", **options)

    in_new_container(AS_APACHE, new_volume(work / "of root", owner=0), "/var/lib/kafka/data")
    for name, service, path in (
        ("confluent", AS_CONFLUENT, "/var/lib/kafka/data"),
        ("apache", AS_APACHE_IN_TMP, "/tmp/kafka-logs"),
        ("file", WITH_FILE, "/var/lib/kafka/data"),
    ):
        volume = new_volume(work / name, owner=1000)
        for script in (WRITE, READ):
            in_new_container(SERVICE + service + script, volume, path)
    print("built and ran the container image")


def main():
    modes = {"local": local, "oldest": oldest, "sources": sources, "bare": bare, "image": image}
    if len(sys.argv) != 3 or sys.argv[1] not in modes:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory(prefix="klamm-dist-") as work:
        modes[sys.argv[1]](pathlib.Path(sys.argv[2]).resolve(), pathlib.Path(work))


if __name__ == "__main__":
    main()
