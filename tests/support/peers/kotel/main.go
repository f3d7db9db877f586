// Relays one record with franz-go and its OpenTelemetry plugin. See "Tracing" in ../README.md.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/plugin/kotel"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
)

func main() {
	bootstrap, from, to := os.Args[1], os.Args[2], os.Args[3]
	recorder := tracetest.NewSpanRecorder()
	provider := trace.NewTracerProvider(trace.WithSpanProcessor(recorder))
	tracer := kotel.NewTracer(kotel.TracerProvider(provider), kotel.TracerPropagator(propagation.TraceContext{}))
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.ConsumeTopics(from), kgo.WithHooks(tracer))
	if err != nil {
		log.Fatal(err)
	}
	var records []*kgo.Record
	for len(records) == 0 {
		records = client.PollFetches(context.Background()).Records()
	}
	processing, span := tracer.WithProcessSpan(records[0])
	if err := client.ProduceSync(processing, &kgo.Record{Topic: to, Value: records[0].Value}).FirstErr(); err != nil {
		log.Fatal(err)
	}
	span.End()
	client.Close()
	for _, ended := range recorder.Ended() {
		fmt.Println(ended.SpanContext().TraceID(), ended.SpanContext().SpanID(), ended.Parent().SpanID(), ended.Name())
	}
}
