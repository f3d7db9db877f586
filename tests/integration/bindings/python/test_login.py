"""Lets Python's clients use each kind of login, with the servers of tests/system/security."""

import asyncio
import contextlib
import os
import sys
import time
from unittest import mock

import pytest
from klammtest.broker import KlammCluster
from klammtest.run import ROOT, properties_text

import klamm
import klamm.aio

sys.path.append(str(ROOT / "tests" / "system" / "security"))
import logins  # noqa: E402
import oidc  # noqa: E402
import test_kerberos  # noqa: E402
import test_managed  # noqa: E402


def use_each_client(address, settings, topic, **login):
    config = settings | {"bootstrap.servers": address}

    async def create():
        async with klamm.aio.Admin(config, **login) as admin:
            await admin.create_topics([klamm.NewTopic(topic, 1)])

    asyncio.run(create())
    with klamm.Producer(config, **login) as producer:
        producer.send(topic, b"tea")
    with klamm.Consumer(config | {"auto.offset.reset": "earliest"}, **login) as consumer:
        consumer.assign([(topic, 0)])
        assert [record.value for record in consumer.poll(60)] == [b"tea"]


@contextlib.contextmanager
def listener(keys, settings=""):
    with KlammCluster(settings=settings) as cluster:
        address = logins.add_listeners(cluster, {"LOGIN": keys})["LOGIN"]
        cluster.start()
        yield address


class ManagedClusters(test_managed.ManagedClusters):
    """Covers client certificates, PLAIN, SCRAM, OIDC and MSK's IAM."""

    def log_in(self, address, file, environment):
        lines = file.read_text().replace("\\\n", "").splitlines()
        settings = dict(line.split("=", 1) for line in lines if line and not line.startswith("#"))
        with contextlib.chdir(file.parent), mock.patch.dict(os.environ, environment, clear=True):
            use_each_client(address, settings, file.stem)


class Kerberos(test_kerberos.KerberosTest):
    def test_keytab(self):
        with listener({"gssapi.sasl.jaas.config": self.keytab(test_kerberos.SERVICE)["sasl.jaas.config"]}) as address:
            use_each_client(address, self.keytab("alice"), "orders")


def test_token_provider(caplog):
    def provider(query):
        return lambda: klamm.OAuthBearerToken(idp.token("app", query), time.time() + 600, {"logicalCluster": "shop"})

    with contextlib.ExitStack() as stack:
        idp = oidc.OidcServer(stack.callback)
        settings = idp.broker_settings() | {"offsets.topic.replication.factor": 1}
        address = stack.enter_context(listener(oidc.LISTENER, properties_text(settings)))
        config = {"bootstrap.servers": address, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER"}
        use_each_client(address, config, "orders", oauth_bearer_token_callback=provider(""))
        member = config | {"group.id": "parallel", "auto.offset.reset": "earliest"}
        parallel = klamm.ParallelConsumer(member, oauth_bearer_token_callback=provider(""))
        parallel.run(["orders"], lambda record: parallel.stop())
        with klamm.ShareConsumer(
            config | {"group.id": "jobs"}, ["orders"], oauth_bearer_token_callback=provider("?aud=x")
        ) as jobs:
            with pytest.raises(klamm.errors.AuthenticationError, match="invalid_token"):
                jobs.poll(60)
        with klamm.Admin(config, oauth_bearer_token_callback=provider("?aud=billing")) as admin:
            with pytest.raises(klamm.errors.AuthenticationError, match="invalid_token"):
                admin.list_topics()

        def slow():
            time.sleep(1.5)  # longer than one step of closing may wait
            return provider("")()

        with klamm.Consumer(member, oauth_bearer_token_callback=slow) as closing:
            closing.assign([("orders", 0)])
            closing.seek(("orders", 0), 7)
        assert "has not returned" not in caplog.text  # each such failure would add a back-off
        with klamm.Admin(config, oauth_bearer_token_callback=provider("")) as admin:
            assert admin.list_consumer_group_offsets("parallel")["orders", 0].offset == 7

        def recovering():
            """Fails in each way until the client has logged the cause."""
            if "RuntimeError: the vault is sealed" not in caplog.text:
                raise RuntimeError("the vault is sealed")
            return provider("")() if "must be OAuthBearerToken" in caplog.text else "a string"

        with klamm.Admin(config, oauth_bearer_token_callback=recovering) as admin:
            assert admin.list_topics() == ["orders"]
