"""The short form of compare_acls.py: klamm-broker and Apache Kafka must permit, deny and hide the same."""

from klammtest import harness

from compare_acls import Comparison


class AclsOfApacheKafka(harness.SystemTest):
    def test_random_requests_get_the_same_responses(self):
        harness.need("java")
        with Comparison("false") as comparison:
            differences = comparison.start().run(first_seed=1, runs=300)
        self.assertFalse(differences, "\n".join(differences[:5]))
        self.assertEqual({name for name, _ in comparison.counts}, {name for _, name, _ in comparison.apis})


if __name__ == "__main__":
    harness.main()
