"""Tests the quotas of users who have logged in, on a broker whose controller is another process."""

from klammtest import harness
from klammtest.run import klamm
from klammtest.wire import check

from acl_cluster import KlammWithAcls

UNKNOWN_TOPIC, THROTTLING_QUOTA_EXCEEDED = 3, 89


class MutationQuota(harness.SystemTest):
    @classmethod
    def setUpClass(cls):
        settings = "allow.everyone.if.no.acl.found=true\ncontroller.quota.window.num=1"
        cls.cluster = cls.enterClassContext(KlammWithAcls(settings=settings, separate=True)).start()

    def limit(self, user, rate):
        with self.cluster.connect() as wire:
            check(wire.set_quota("user", user, "controller_mutation_rate", rate), "AlterClientQuotas")

    def create(self, user, name, partitions=1):
        """Returns the error and the throttle time. Uses a new connection, since a throttled one is not read."""
        self.cluster.disconnect()
        topics = [dict(name=name, numPartitions=partitions, replicationFactor=1)]
        response = self.cluster.user(user).call("CreateTopics", 7, topics=topics)
        return response["topics"][0]["errorCode"], response["throttleTimeMs"]

    def test_the_controller_charges_the_user_of_a_forwarded_request(self):
        self.limit("alice", 0.001)
        self.assertEqual(self.create("alice", "first"), (0, 0))
        error, throttle = self.create("alice", "second")
        self.assertEqual(error, THROTTLING_QUOTA_EXCEEDED)
        self.assertGreater(throttle, 900_000)
        self.assertEqual(self.create("bob", "second"), (0, 0), "the broker's connection to the controller is read")
        automatic = self.cluster.user("alice").call("Metadata", 9, topics=[dict(name="third")])
        self.assertEqual(automatic["topics"][0]["errorCode"], UNKNOWN_TOPIC)
        self.assertEqual(self.create("bob", "third"), (0, 0), "automatic creation is limited too")

    def test_the_admin_client_retries_a_throttled_topic(self):
        self.limit("ANONYMOUS", 2)
        for topic in ["overdraws", "waits"]:
            klamm("topics", "-b", self.cluster.bootstrap, "--create", "--topic", topic, "--partitions", "4")


if __name__ == "__main__":
    harness.main()
