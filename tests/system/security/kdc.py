"""Runs MIT's Kerberos KDC on loopback, with all its files in a temporary folder."""

import os
import pathlib
import shutil
import subprocess
import tempfile
from unittest import mock

from klammtest import harness
from klammtest.run import port_in_use, release_ports, reserve_ports, run, wait_until

REALM = "KLAMM.TEST"
SEARCH_PATH = f"{os.environ['PATH']}:/usr/sbin"


class Kdc:
    """While it exists, the environment points this process's children to it, also those in Java.

    `principals` maps each name to options of kadmin's addprinc.
    """

    def __init__(self, principals):
        harness.need(*(shutil.which(name, path=SEARCH_PATH) or name for name in ("krb5kdc", "kadmin.local", "kinit")))
        self.folder, self.process = pathlib.Path(tempfile.mkdtemp(prefix="klamm-kdc-")), None
        (self.port,) = reserve_ports(1)
        config = self.folder / "krb5.conf"
        config.write_text(f"""[libdefaults]
default_realm = {REALM}
udp_preference_limit = 1
dns_lookup_kdc = false
dns_canonicalize_hostname = false
qualify_shortname = ""
[realms]
{REALM} = {{
  kdc = 127.0.0.1:{self.port}
}}
""")
        (self.folder / "kdc.conf").write_text(f"""[kdcdefaults]
kdc_listen = ""
kdc_tcp_listen = 127.0.0.1:{self.port}
[realms]
{REALM} = {{
  database_name = {self.folder}/principals
  key_stash_file = {self.folder}/stash
  max_renewable_life = 1d
}}
[logging]
kdc = FILE:{self.folder}/kdc.log
""")
        self.environment = mock.patch.dict(
            os.environ,
            PATH=SEARCH_PATH,
            KRB5_CONFIG=str(config),
            KRB5_KDC_PROFILE=str(self.folder / "kdc.conf"),
            KRB5CCNAME=str(self.folder / "tickets"),
            KRB5RCACHEDIR=str(self.folder),
            JDK_JAVA_OPTIONS=f"-Djava.security.krb5.conf={config}",
        )
        self.environment.start()
        run("kdb5_util", "create", "-s", "-P", "master")
        commands = (
            f"addprinc -randkey {how} {name}\nktadd -k {self.keytab(name)} {name}\n" for name, how in principals.items()
        )
        run("kadmin.local", data="".join(commands).encode())

    def keytab(self, principal):
        return str(self.folder / f"{principal.replace('/', '-')}.keytab")

    def kinit(self, principal, *options):
        run("kinit", "-k", "-t", self.keytab(principal), *options, principal)

    def issued(self, principal):
        """Counts the ticket-granting tickets that `principal` has got, including renewed ones."""
        lines = (self.folder / "kdc.log").read_text().splitlines()
        return sum("ISSUE" in line and f" {principal}@{REALM} for krbtgt/" in line for line in lines)

    def start(self):
        self.process = subprocess.Popen(["krb5kdc", "-n"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_until(lambda: port_in_use(self.port), "the KDC listens", state=(self.folder / "kdc.log").read_text)

    def stop(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def close(self):
        self.stop()
        self.environment.stop()
        release_ports([self.port])
        shutil.rmtree(self.folder, ignore_errors=True)
