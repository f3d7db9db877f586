"""Kafka's acls and configs tools and ours print the same about ACLs, quotas and SCRAM users."""

from klammtest.run import klamm, wait_until

from compared_tools import our_tools

SETTINGS = """authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
"""


class SecurityTools:
    """Test cases for a ComparedTools whose `broker` has SETTINGS."""

    def shown(self, text, count, tool, words):
        """Waits until the broker has applied a change, so that `text` appears `count` times. Then compares tools."""

        def output():
            return "".join(our_tools(tool, *self.server, *words.split())[1:])

        wait_until(lambda: output().count(text) == count, f"{words} prints {text} {count} times", 30, output)
        return self.same(tool, *words.split())

    def granted(self, name, step):
        ann, topic_option = "--allow-principal User:ann", f"--topic {name}"
        roles = f"--producer --consumer {ann} {topic_option} --group {name} --transactional-id {name}"
        denial = (
            f"--deny-principal User:bob --deny-host 10.0.0.1 --deny-host ::1 --operation describeconfigs {topic_option}"
        )
        step("operation=CREATE", "acls", "--add", *roles.split(), "--idempotent")
        step("host=::1", "acls", "--add", *denial.split(), "--resource-pattern-type", "prefixed")
        self.shown("principal=", 10, "acls", "--list")
        step("already exists", "acls", "--add", *f"{ann} {topic_option} --operation Read --operation Alter".split())
        self.shown("principal=", 5, "acls", f"--list {topic_option}")
        self.shown("principal=", 2, "acls", f"--list {topic_option}.x --resource-pattern-type match")
        self.shown("principal=", 2, "acls", "--list --principal User:bob")
        step("", "acls", "--remove", "--force", *roles.split())
        self.shown("principal=", 4, "acls", "--list")
        step("", "acls", "--remove", "--force", *topic_option.split(), "--resource-pattern-type", "any")
        step("", "acls", "--remove", "--force", "--cluster")
        self.shown("principal=", 0, "acls", "--list")

    def test_acls_are_added_listed_and_removed(self):
        self.replay(self.granted)

    def test_removal_asks_first_and_works_through_a_controller(self):
        command = ("acls", "--bootstrap-controller", self.broker.controllers, "--group", "asked")
        klamm(*command, "--add", "--allow-principal", "User:ann")
        pattern = "resource filter `ResourcePattern(resourceType=GROUP, name=asked, patternType=LITERAL)`? (y/n)\n"
        entry = "\t(principal=User:ann, host=*, operation=ALL, permissionType=ALLOW)\n"
        refused = klamm(*command, "--remove", data=b"n\n").stdout.decode()
        self.assertEqual(refused, f"Are you sure you want to delete all ACLs for {pattern}")
        self.assertIn(b"--force", klamm(*command, "--remove", data=b"", check=False).stderr)
        self.shown(entry, 1, "acls", "--list")
        agreed = klamm(*command, "--remove", "--allow-principal", "User:ann", data=b"Y\n").stdout.decode()
        self.assertEqual(agreed, f"Are you sure you want to remove ACLs: \n {entry} from {pattern}")
        self.shown(entry, 0, "acls", "--list")

    def test_bad_acls_are_rejected(self):
        ann = "--add --allow-principal User:ann"
        for reason, words in (
            ("exactly one action", "--list --add"),
            ("at least one resource", ann),
            ("at least one resource", f"{ann} --cluster --resource-pattern-type prefixed"),
            ("You must specify one of: --allow-principal", "--add --topic t"),
            ("principalType:principalName but got ann", "--add --topic t --allow-principal ann"),
            ("ResourceType GROUP only supports operations [", f"{ann} --group g --operation Write"),
            ("value of 'MATCH' is not valid when adding", f"{ann} --topic t --resource-pattern-type match"),
            ('"[producer]" can\'t be used with option "[operation]"', f"{ann} --producer --topic t --operation Read"),
            ("With --consumer you must specify", f"{ann} --consumer --topic t"),
            ("only available if --producer", f"{ann} --idempotent"),
            ("Error while executing ACL command", f"{ann} --transactional-id="),
        ):
            self.rejected(reason, "acls", *words.split())

    def limited(self, name, step):
        both = "--entity-type users --entity-type clients"
        entities = (
            f"--user {name}",
            "--user-defaults",
            f"--user {name} --client c",
            f"--user {name} --client-defaults",
            f"{both} --entity-default --entity-name c",
        )
        quotas = "producer_byte_rate=20000000,request_percentage=250.5"
        for entity in entities:
            step("Completed", "configs", "--alter", *entity.split(), "--add-config", quotas)
        step("Completed", "configs", "--alter", "--ip", "10.0.0.1", "--add-config", "connection_creation_rate=5")
        self.shown("ip '10.0.0.1' are connection_creation_rate=5.0", 1, "configs", "--describe --entity-type ips")
        self.shown("=2.0E7", 2, "configs", "--describe --entity-type users")
        self.shown("=2.0E7", 3, "configs", f"--describe {both}")
        self.shown("for the default user-principal, client-id 'c'", 1, "configs", f"--describe {both} --entity-default")
        self.shown("Quota", 0, "configs", "--describe --client c")
        for entity in entities:
            step(
                "Completed",
                "configs",
                "--alter",
                *entity.split(),
                "--delete-config",
                "producer_byte_rate,request_percentage",
            )
        step("Completed", "configs", "--alter", "--ip", "10.0.0.1", "--delete-config", "connection_creation_rate")
        self.shown("Quota", 0, "configs", "--describe --entity-type ips")

    def test_quotas_are_changed(self):
        self.replay(self.limited)

    def enrolled(self, name, step):
        alter = ("configs", "--alter", "--user", name)
        step("Completed", *alter, "--add-config", "SCRAM-SHA-256=[iterations=5000,password=a,b=c]")
        step("Completed", *alter, "--add-config", "SCRAM-SHA-512=[password=secret]")
        self.shown("256=iterations=5000, SCRAM-SHA-512=iterations=4096", 1, "configs", "--describe --entity-type users")
        for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
            step("Completed", *alter, "--delete-config", mechanism)
            self.shown(mechanism, 0, "configs", f"--describe --user {name}")

    def test_credentials_are_changed(self):
        self.replay(self.enrolled)

    def test_bad_quotas_and_credentials_are_rejected_without_showing_the_password(self):
        add, scram = "--user u --add-config", "SCRAM-SHA-256=[password=secret]"
        for reason, words in (
            ("Only 'users' and 'clients' entity types may be", "--user u --ip ::1 --add-config a=1"),
            ("Only quota configs can be added for 'clients'", f"--client c {add} {scram}"),
            ("Only quota and SCRAM credential configs can be deleted for 'users'", "--user u --delete-config a"),
            ("Only connection quota configs can be added", "--ip-defaults --add-config producer_byte_rate=1"),
            ("Invalid config(s): producer_byte_rate", "--user u --delete-config producer_byte_rate"),
            ("Cannot parse quota configuration value for request_percentage: x", f"{add} request_percentage=x"),
            ("must be greater than 0", f"{add} producer_byte_rate=-1"),
            ("not allowed with User SCRAM Credentials", f"--user-defaults --add-config {scram}"),
            ("Cannot alter both quota and SCRAM", f"{add} {scram},producer_byte_rate=1"),
            ("Invalid entity config", f"{add} SCRAM-SHA-256=password=secret"),
            ("Invalid entity config", f"{add} SCRAM-SHA-256=[iterations=4096,password=secret"),
            ("Invalid credential property", f"{add} SCRAM-SHA-256=[pasword=secret]"),
            ("Iterations 1 is less than the minimum 4096", f"{add} SCRAM-SHA-256=[iterations=1,password=secret]"),
            ("Too many iterations", f"{add} SCRAM-SHA-256=[iterations=16385,password=secret]"),
            ("cannot be altered twice", f"{add} {scram},SCRAM-SHA-512=[password=secret]"),
            ("user credential that does not exist", "--user u --delete-config SCRAM-SHA-256"),
        ):
            self.rejected(reason, "configs", "--alter", *words.split())
            self.assertNotIn("secret", "".join(our_tools("configs", *self.server, "--alter", *words.split())[1:]))
        for words in (
            f"--delete-config {scram}",
            f"--add-config-file {scram}",
            "--add-config a=[password=my -secret]",
            "--add-config SCRAM-SHA-256=[iterations=4096, password=secret]",
        ):
            code, *output = our_tools("configs", *self.server, "--alter", "--user", "u", *words.split())
            self.assertEqual((code, "secret" in "".join(output)), (1, False), output)

    def test_only_kafkas_tool_removes_all_acls_if_an_operation_has_no_principal(self):
        topic = ("--topic", "denied")
        klamm("acls", *self.server, *topic, "--add", "--deny-principal", "User:ann", "--operation", "Read")
        for tools, code, left in ((our_tools, 1, 1), (self.java, 0, 0)):
            self.assertEqual(
                tools("acls", *self.server, *topic, "--remove", "--force", "--operation", "Write")[0], code
            )
            self.shown("DENY", left, "acls", "--list --topic denied")

    def test_user_is_no_abbreviation_that_removes_the_acls_of_all_users(self):
        code, _, error = our_tools("acls", *self.server, "--remove", "--force", "--topic", "t", "--user", "User:bob")
        self.assertEqual((code, "--allow-principal" in error), (1, True))
