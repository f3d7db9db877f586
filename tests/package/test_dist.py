#!/usr/bin/env python3
"""Uses the wheel, the archive and the container image as a new user would.

usage: test_dist.py local BUILD_TREE   packs the build, and uses the wheel and the archive on this machine
       test_dist.py bare FOLDER        uses those in FOLDER on a bare Debian 12 and 13, then builds and runs the image
       test_dist.py image FOLDER       only builds and runs the image

The last two need root, debootstrap, mounts and Debian's mirror; otherwise they exit with 77.
"""
import os
import pathlib
import shutil
import sys
import tempfile

from klammtest import peers
from klammtest.run import ROOT, sandbox
from test_debs import ENVIRONMENT, inside, machine, run

# Each script starts in a folder with the wheel, the archive and wheel_smoke.py.
PRELUDE = r"""
set -euo pipefail
trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT
trap 'echo "failed: $BASH_COMMAND"; tail -n 20 *.log' ERR
only_bundled() {
  ldd "$@" | awk -v own="$(pwd -P)/" '/=>/ && index($3, own) != 1 && $1 !~ /^lib(c|m|z|gcc_s|stdc\+\+)\.so/ { exit 1 }'
}
"""

# The store's certificate is encrypted with RC2, and OPENSSL_MODULES hides the system's provider of that cipher.
ARCHIVE = r"""
mkdir "moved here"; tar -xzf klamm-*.tar.gz -C "moved here" --strip-components 1
PATH="$PWD/moved here/bin:$PWD/moved here/bin/kafka:$PATH"
cp -a "moved here" copy; only_bundled copy/bin/klamm copy/bin/klamm-broker copy/lib/*
ls copy/licenses/LICENSE copy/licenses/libssl*.copyright copy/licenses/Apache-2.0 >/dev/null
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out certificate.pem \
  -subj /CN=test -addext subjectAltName=IP:127.0.0.1 2>openssl.log
openssl pkcs12 -export -legacy -in certificate.pem -inkey key.pem -passout pass:secret -out old.p12
printf '%s\n' listeners=SSL://127.0.0.1:0 ssl.keystore.location=old.p12 ssl.keystore.password=secret >tls.properties
mkfifo ready; OPENSSL_MODULES=/absent klamm broker tls.properties >ready 2>broker.log &
read -r -t 120 _ address <ready
topic=(--bootstrap-server "$address" --topic orders --command-property security.protocol=SSL)
echo tea | SSL_CERT_FILE=certificate.pem klamm-console-producer "${topic[@]}"
consume() { kafka-console-consumer.sh "${topic[@]}" --partition 0 --offset 0 --max-messages 1 "$@" 2>consumer.log; }
test "$(SSL_CERT_FILE=certificate.pem consume)" = tea
"""

# Continues ARCHIVE. The second half arranges the trusted certificates as Fedora does.
ARCHIVE_ON_BARE = r"""
test -z "$(command -v cc gcc clang python3)"
printf '%s\n' listeners=SASL_PLAINTEXT://:0 sasl.enabled.mechanisms=OAUTHBEARER \
  sasl.oauthbearer.{jwks.endpoint.url=https://localhost/,expected.audience=a,expected.issuer=b} >oauth.properties
klamm-broker oauth.properties 2>oauth.log && false
grep -q 'install the package lib' oauth.log
mv /usr/lib/ssl{,.away}; mv /etc/ssl{,.away}
test -z "$(consume || true)"
install -D certificate.pem /etc/pki/tls/certs/ca-bundle.crt
test "$(consume)" = tea
mv /usr/lib/ssl{.away,}; mv /etc/ssl{.away,}
"""

PYTHON_ON_BARE = r"""
apt-get install -y -qq --no-install-recommends python3-venv python3-pytest libcurl4 >apt.log 2>&1
test -z "$(command -v cc gcc clang)"
python3 -m venv --system-site-packages venv
"""

WHEEL = r"""
venv/bin/python3 -m pip install -q --no-index klamm-*-cp311-abi3-manylinux_*.whl
only_bundled venv/lib/*/site-packages/klamm/{_native.abi3.so,bin/*}
timeout 300 venv/bin/python3 -m pytest -q -p no:cacheprovider wheel_smoke.py
"""

# Runs inside the image. Node 1 starts with a peer whose name does not resolve, as happens with compose.
IN_IMAGE = r"""
test "$(id -un)" = appuser
await() { for _ in $(seq 600); do nc -z localhost "$1" && return; sleep 0.2; done; false; }
tool() { "/opt/kafka/bin/kafka-$1.sh" "${@:2}" --bootstrap-server localhost:9092 2>>tools.log; }
KAFKA_PORT=tcp://10.0.0.1:9092 /etc/kafka/docker/run &>default.log &
await 9092; echo tea | tool console-producer --topic orders
kill $!; wait $!; ls /tmp/kraft-combined-logs/orders-0 >/dev/null
/etc/kafka/docker/run &>default.log &
await 9092; [[ $(tool broker-api-versions) == "localhost:9092 (id: 1"* ]]
test "$(tool console-consumer --topic orders --from-beginning --max-messages 1)" = tea
kill $!; wait $!

echo default.replication.factor=2 >/mnt/shared/config/server.properties
export KAFKA_PROCESS_ROLES=broker,controller KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
export KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:19091,2@localhost:19092,3@absent.invalid:19093
for node in 1 2; do
  KAFKA_NODE_ID=$node KAFKA_LISTENERS=PLAINTEXT://:909$node,CONTROLLER://:1909$node \
    KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:909$node KAFKA_LOG_DIRS=/var/lib/kafka/data/$node \
    /etc/kafka/docker/run &>node$node.log &
done
await 9091; await 9092; echo tea | tool console-producer --topic orders
[[ $(tool topics --describe) == *"ReplicationFactor: 2"* ]]
"""

SMOKE = ROOT / "tests" / "package" / "wheel_smoke.py"


def local(tree, work):
    run(peers.packers(), ROOT / "packaging" / "dist" / "make_dist.py", tree, work)
    shutil.copy(SMOKE, work)
    run(peers.pytest(), "-m", "venv", "--without-pip", work / "venv")
    own, with_pytest = (next(venv.glob("lib/*/site-packages")) for venv in (work / "venv", peers.pytest().parents[1]))
    (own / "pytest.pth").write_text(str(with_pytest))
    (work / "script").write_text(PRELUDE + ARCHIVE + WHEEL)
    run("bash", "script", cwd=work, env={"PATH": os.environ["PATH"], "TMPDIR": work})


def bare(folder, work):
    for suite in ("bookworm", "trixie"):
        with machine(suite) as root:
            shutil.copy(SMOKE, shutil.copytree(folder, root / "dist"))
            inside(root, "cd /dist" + PRELUDE + ARCHIVE + ARCHIVE_ON_BARE + PYTHON_ON_BARE + WHEEL)
        print(f"used the archive and the wheel on a bare Debian ({suite})", flush=True)
    image(folder, work)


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
        ["from", "--name", "klamm", "localhost/klamm"],
    ):
        run(*buildah, *command, **options)
    run(*sandbox(), *buildah, "run", "klamm", "bash", "-c", "cd /tmp" + PRELUDE + IN_IMAGE, timeout=600, **options)
    print("built and ran the container image")


def main():
    modes = {"local": local, "bare": bare, "image": image}
    if len(sys.argv) != 3 or sys.argv[1] not in modes:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory(prefix="klamm-dist-") as work:
        modes[sys.argv[1]](pathlib.Path(sys.argv[2]).resolve(), pathlib.Path(work))


if __name__ == "__main__":
    main()
