"""usage: login.py librdkafka|kafka-python BOOTSTRAP TOPIC COUNT

Reads a login as JSON from stdin (see tests/system/security/logins.py), and sends ten records a second.
"""

import json
import sys
import time


def librdkafka(bootstrap, login):
    from confluent_kafka import KafkaError, Producer

    def check(error, _=None):
        if error and (error.code() == KafkaError._AUTHENTICATION or _ is not None):
            sys.exit(str(error))

    settings = {"bootstrap.servers": bootstrap, "security.protocol": "SASL_PLAINTEXT", "error_cb": check}
    settings["sasl.mechanism"] = login["mechanism"]
    if "password" in login:
        settings |= {"sasl.username": login["username"], "sasl.password": login["password"]}
    if "token" in login:
        settings["oauth_cb"] = lambda _: (login["token"], time.time() + 600)
    producer = Producer(settings)

    def send(topic, value):
        producer.produce(topic, value, on_delivery=check)
        if producer.flush(30):
            sys.exit("the record was not acknowledged")

    return send


def kafka_python(bootstrap, login):
    from kafka import KafkaProducer

    settings = {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": login["mechanism"]}
    if "password" in login:
        settings |= {"sasl_plain_username": login["username"], "sasl_plain_password": login["password"]}
    if "token" in login:
        from kafka.net.sasl.oauth import AbstractTokenProvider

        class Provider(AbstractTokenProvider):
            def token(self):
                return login["token"]

        settings["sasl_oauth_token_provider"] = Provider()
    producer = KafkaProducer(bootstrap_servers=bootstrap, max_block_ms=10_000, **settings)
    return lambda topic, value: producer.send(topic, value).get(30)


def main(client, bootstrap, topic, count):
    send = {"librdkafka": librdkafka, "kafka-python": kafka_python}[client](bootstrap, json.load(sys.stdin))
    for number in range(int(count)):
        send(topic, str(number).encode())
        time.sleep(0.1)


if __name__ == "__main__":
    main(*sys.argv[1:])
