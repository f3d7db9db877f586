// Copies the topic orders to invoices in transactions, until SIGTERM:  billing correct|stale-cache
//
// It skips orders that it has billed before. The bug: that cache keeps the orders of an aborted transaction.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	work := context.Background()
	running, _ := signal.NotifyContext(work, syscall.SIGTERM)
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.HeartbeatInterval(200*time.Millisecond),
		kgo.TransactionalID("billing"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	must(err)
	defer session.Close()
	_, _, err = session.Client().ProducerID(work) // aborts the transaction that a crash has left open
	must(err)
	billed := map[string]bool{}
	for running.Err() == nil {
		orders := session.PollRecords(running, 3).Records()
		if len(orders) == 0 {
			continue
		}
		must(session.Begin())
		var invoices []*kgo.Record
		for _, order := range orders {
			if !billed[string(order.Value)] {
				billed[string(order.Value)] = true
				invoices = append(invoices, &kgo.Record{Topic: "invoices", Key: order.Key, Value: order.Value})
			}
		}
		committed, err := session.End(work, session.ProduceSync(work, invoices...).FirstErr() == nil)
		must(err)
		if !committed && os.Args[1] != "stale-cache" {
			for _, invoice := range invoices {
				delete(billed, string(invoice.Value))
			}
		}
	}
}
