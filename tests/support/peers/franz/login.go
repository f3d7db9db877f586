package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func mechanismOf(given map[string]string) sasl.Mechanism {
	switch given["mechanism"] {
	case "PLAIN":
		return plain.Auth{User: given["username"], Pass: given["password"]}.AsMechanism()
	case "SCRAM-SHA-256":
		return scram.Auth{User: given["username"], Pass: given["password"]}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: given["username"], Pass: given["password"]}.AsSha512Mechanism()
	case "GSSAPI":
		return kerberosOf(given)
	case "OAUTHBEARER":
		return oauth.Auth{Token: given["token"]}.AsMechanism()
	}
	fatal(fmt.Errorf("unknown mechanism %q", given["mechanism"]))
	return nil
}

// login sends ten records a second. It does not retry, so a lost connection is a failure.
func login(ctx context.Context, bootstrap, topic string, count int) {
	var given map[string]string
	fatal(json.NewDecoder(os.Stdin).Decode(&given))
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.SASL(mechanismOf(given)), kgo.RecordRetries(1))
	fatal(err)
	defer client.Close()
	fatal(client.Ping(ctx))
	for i := 0; i < count; i++ {
		fatal(client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(fmt.Sprint(i))}).FirstErr())
		time.Sleep(100 * time.Millisecond)
	}
}
