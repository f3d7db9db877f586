"""Java and librdkafka see after `advance` and `expire-members` what they see on Apache Kafka after real waiting."""

import passing_time
from klammtest import harness
from klammtest.broker import cluster_tool, overrides
from klammtest.web import read_url


class TimeTest(harness.SystemTest):
    limit, session = 10 * 86_400_000, 300_000

    def tick(self):
        read_url(self.url, f"advance {round(passing_time.TICK * self.limit)}ms")

    def expire(self, group, client):
        read_url(self.url, f"expire-members {group} client={client}")

    def test_every_scenario(self):
        settings = overrides(passing_time.broker_settings(self.limit, self.session))
        with cluster_tool("-n", 1, "--fault-port", 0, *settings) as cluster:
            self.bootstrap, self.url = cluster["bootstrap"], cluster["faults"]
            passing_time.check_all(self)


if __name__ == "__main__":
    harness.main()
