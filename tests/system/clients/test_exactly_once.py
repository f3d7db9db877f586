"""The short form of ./dev stress system.clients.exactly_once: one run of each application, with few kills."""

from klammtest import harness

from exactly_once import run_seed


class ExactlyOnceTest(harness.SystemTest):
    @classmethod
    def setUpClass(cls):
        harness.need("java", "kcat")

    def test_transactional_message_copier(self):
        self.assertTrue(run_seed("copier", seed=1, kills=1, node_kills=4))

    def test_streams_word_count(self):
        self.assertTrue(run_seed("streams", seed=1, kills=1, node_kills=1))

    def test_our_example(self):
        self.assertTrue(run_seed("loop", seed=1, kills=4, node_kills=4))

    def test_the_python_client(self):
        self.assertTrue(run_seed("python", seed=1, kills=4, node_kills=4))


if __name__ == "__main__":
    harness.main()
