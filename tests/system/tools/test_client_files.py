"""Settings, certificates and input lines as people save them give the result of a clean file, or name the cause."""

import os
import pathlib
import re
import subprocess
import tempfile

from klammtest import harness
from klammtest.broker import KlammBroker
from klammtest.harness import SystemTest, consume_lines, run_tool
from klammtest.run import BIN, run, running

MARK = "\ufeff"
SECRET = "MIIEvQIBADANBgkqhkiG9w0BAQEFAASCBKcwggSjAgEAAoIBAQC7" * 2


def command(*words, environment=None, **how):
    return run(BIN / "klamm", *words, env=os.environ | {"KLAMM_BOOTSTRAP": ""} | (environment or {}), **how)


class FilesTest(SystemTest):
    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.broker = cls.enterClassContext(KlammBroker()).start()

    def save(self, text, encoding="utf-8", name="client.properties"):
        (self.folder / name).write_bytes(text.encode(encoding))
        return self.folder / name

    def refusal(self, *words, **how):
        done = command(*words, check=False, **how)
        self.assertNotEqual(done.returncode, 0, done.stdout)
        return (done.stdout + done.stderr).decode()


class Settings(FilesTest):
    def test_a_file_from_windows_keeps_its_first_line(self):
        file = self.save(f"{MARK}bootstrap.servers={self.broker.bootstrap} \r\n\r\nclient.id=x\r\n")
        command("send", "windows", "tea", "-F", file)
        self.assertEqual(consume_lines(self.broker.bootstrap, "windows", 1), b"tea\n")

    def test_other_encodings_are_refused_with_the_line(self):
        for encoding, line in ("latin-1", 2), ("utf-16", 1), ("utf-16-le", 1):
            file = self.save("client.id=x\ngroup.id=b\xfcro\n", encoding)
            said = self.refusal("topics", "--list", "-b", self.broker.bootstrap, "-F", file)
            self.assertIn(f"{file}: line {line} is not UTF-8 text; save the file as UTF-8", said)

    def test_an_invisible_character_does_not_turn_tls_off(self):
        for line in "\xa0security.protocol=SSL", f"client.id=x\n{MARK}security.protocol=SSL":
            said = self.refusal("send", "secret", "tea", "-b", self.broker.bootstrap, "-F", self.save(line))
            self.assertIn("write security.protocol=VALUE", said)

    def test_a_blank_after_a_password_is_dropped(self):
        login = (
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=alice \nsasl.password=secret\t \n"
        )
        send = BIN / "klamm", "send", "orders", "tea", "-F", self.save(login)
        command("cluster", "run", "--user", "alice:secret", "--", *send)

    def test_a_mistyped_setting_does_not_show_its_secret(self):
        tls = "-X", "security.protocol=SSL", "-X", "ssl.certificate.location=x"
        for words in (
            ("-X", f"sasl.password:{SECRET}"),
            ("-X", "sasl.password", SECRET),
            ("-X", "sasl.password", "-X", f"={SECRET}"),
            ("-F", self.save(f"sasl.password=\n{SECRET[:30]}_a.b\n")),
            (*tls, "-X", f"ssl.key.location={SECRET}"),
        ):
            done = command("doctor", "-b", self.broker.bootstrap, *words, check=False)
            self.assertNotEqual(done.stderr, b"")
            self.assertNotIn(SECRET[:20].encode(), done.stdout + done.stderr)

    def test_every_command_that_connects_takes_the_file(self):
        names = re.findall(r"^  ([a-z][a-z0-9-]+)  ", command("help", "--all").stdout.decode(), re.M)
        connecting = [name for name in names if b"  --bootstrap-server" in command(name, "--help").stdout]
        self.assertGreater(len(connecting), 25)
        for name in connecting:
            self.assertIn("Option command-config requires an argument", self.refusal(name, "-F"), name)

    def test_the_variable_names_the_file_unless_an_option_does(self):
        self.create_topic(self.broker, "listed")
        good = self.save(f"bootstrap.servers={self.broker.bootstrap}\n", name="good.properties")
        missing = {"KLAMM_CONFIG": str(self.folder / "missing")}
        self.assertIn(b"listed\n", command("topics", "--list", environment={"KLAMM_CONFIG": str(good)}).stdout)
        self.assertIn(b"listed\n", command("topics", "--list", "-F", good, environment=missing).stdout)
        self.assertIn("KLAMM_CONFIG: cannot read", self.refusal("status", environment=missing))

    def test_the_variable_leads_no_command_to_another_cluster_or_group(self):
        keys = "group.id=service\nauto.offset.reset=latest\n"
        service = {"KLAMM_CONFIG": str(self.save(f"bootstrap.servers={self.broker.bootstrap}\n{keys}"))}
        command("send", "shared", "tea", environment=service)
        command("console-consumer", "--topic", "shared", "--from-beginning", "--max-messages", 1, environment=service)
        self.assertNotIn(b"service", command("consumer-groups", "--list", environment=service).stdout)

        listing = BIN / "klamm", "topics", "--list"
        self.assertNotIn(b"shared", command("cluster", "run", "--", *listing, environment=service).stdout)
        script = service | {"KLAMM_BOOTSTRAP": "localhost:1"}
        self.assertIn("name different brokers", self.refusal(*listing[1:], environment=script))
        self.assertIn(b"shared", command(*listing[1:], "-b", self.broker.bootstrap, environment=script).stdout)


class Certificates(FilesTest):
    @classmethod
    def setUpClass(cls):
        harness.need("openssl")
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        run(BIN / "klamm-test-certificates", cls.folder)
        listener = "listeners=SSL://127.0.0.1:0", f"ssl.keystore.location={cls.folder}/server.pem"
        words = [word for setting in listener for word in ("--override", setting)]
        process = cls.enterClassContext(
            running(BIN / "klamm-broker", *words, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        )
        cls.address = process.stdout.readline().split()[1]

    def listing(self, *settings):
        file = self.save("\n".join(["security.protocol=SSL", *settings]))
        return "topics", "--list", "-b", self.address, "-F", file

    def authority(self, *words):
        run("openssl", "x509", "-in", self.folder / "ca.pem", "-out", self.folder / "changed", *words)
        return self.folder / "changed"

    def test_openssls_trust_settings_are_obeyed(self):
        command(*self.listing(f"ssl.ca.location={self.authority('-addtrust', 'serverAuth')}"))
        said = self.refusal(*self.listing(f"ssl.ca.location={self.authority('-addreject', 'serverAuth')}"))
        self.assertIn("rejected", said)

    def test_pem_from_windows_works(self):
        text = MARK + (self.folder / "ca.pem").read_text().replace("\n", "\r\n")
        for key in "ssl.ca.location", "ssl.truststore.location":
            command(*self.listing(f"{key}={self.save(text, name='windows.pem')}"))
            self.assertIn("UTF-8", self.refusal(*self.listing(f"{key}={self.save(text, 'utf-16-le', 'wide.pem')}")))

    def test_der_is_named(self):
        for key in "ssl.ca.location", "ssl.truststore.location":
            self.assertIn("DER", self.refusal(*self.listing(f"{key}={self.authority('-outform', 'DER')}")))

    def test_an_inline_key_may_spell_out_its_line_ends(self):
        key = run("openssl", "pkey", "-in", self.folder / "client.pem").stdout.decode()
        files = f"ssl.ca.location={self.folder}/ca.pem", f"ssl.certificate.location={self.folder}/client.pem"
        command(*self.listing(*files, "ssl.key.pem=" + key.replace("\n", r"\\n")))
        self.assertIn(
            "ssl.keystore.key", self.refusal(*self.listing(*files, "ssl.key.pem=" + key.replace("\n", " ")[:100]))
        )


class Lines(FilesTest):
    def test_keys_from_windows_with_blank_lines(self):
        keyed = "--topic", "keyed", "--reader-property", "parse.key=true"
        run_tool(self.broker.bootstrap, "console-producer", *keyed, data=f"{MARK}a\t1\r\n\r\nb\t2\r\n\r\n".encode())
        got = consume_lines(self.broker.bootstrap, "keyed", 2, "--formatter-property", "print.key=true")
        self.assertEqual(got, b"a\t1\nb\t2\n")

    def test_a_separator_in_a_file_keeps_its_blank(self):
        reader = self.save("parse.key=true\nkey.separator=, \n")
        run_tool(self.broker.bootstrap, "console-producer", "--topic", "comma", "--reader-config", reader, data=b"a, 1")
        self.assertEqual(consume_lines(self.broker.bootstrap, "comma", 1), b"1\n")

    def test_an_endless_line_is_refused(self):
        with open("/dev/zero", "rb") as zeros:
            said = self.refusal("console-producer", "-b", self.broker.bootstrap, "--topic", "endless", data=zeros)
        self.assertIn("a line must be shorter than", said)

    def load(self, topic, *words):
        counts = "--num-records", 100, "--throughput", -1
        return "producer-perf-test", "-b", self.broker.bootstrap, "--topic", topic, *counts, *words

    def test_payloads_from_windows(self):
        file = self.save(f"{MARK}juice\r\nmilk\r\n", name="payloads.txt")
        for topic, words in ("default", ()), ("given", ("--payload-delimiter", r"\r\n")):
            command(*self.load(topic, "--payload-file", file, *words))
            self.assertEqual(
                set(consume_lines(self.broker.bootstrap, topic, 100).split(b"\n")), {b"juice", b"milk", b""}
            )
        said = self.refusal(*self.load("bar", "--payload-file", file, "--payload-delimiter", "|"))
        self.assertIn("regular expression", said)

    def test_a_huge_record_size_is_refused(self):
        self.assertIn("at most", self.refusal(*self.load("huge", "--record-size", 2**31 - 1)))
        latency = (
            "e2e-latency",
            "-b",
            self.broker.bootstrap,
            "--topic",
            "huge",
            "--num-records",
            1,
            "--producer-acks",
            1,
        )
        self.assertIn("at most", self.refusal(*latency, "--record-size", 1, "--num-headers", 2**31 - 1))


if __name__ == "__main__":
    harness.main()
