package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

type fields = map[string]any

var eventLock sync.Mutex

func emit(name string, event fields) {
	eventLock.Lock()
	defer eventLock.Unlock()
	event["name"], event["timestamp"] = name, time.Now().UnixMilli()
	fatal(json.NewEncoder(os.Stdout).Encode(event))
}

func listener(name string) func(context.Context, *kgo.Client, map[string][]int32) {
	return func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
		var partitions []fields
		for topic, numbers := range topics {
			for _, number := range numbers {
				partitions = append(partitions, fields{"topic": topic, "partition": number})
			}
		}
		if partitions != nil {
			emit(name, fields{"partitions": partitions})
		}
	}
}

func millis(text string) time.Duration {
	duration, err := time.ParseDuration(text + "ms")
	fatal(err)
	return duration
}

func memberOptions(setting string) []kgo.Opt {
	balancers := map[string]kgo.GroupBalancer{"range": kgo.RangeBalancer(), "roundrobin": kgo.RoundRobinBalancer(),
		"sticky": kgo.StickyBalancer(), "uniform": kgo.StickyBalancer(), "cooperative-sticky": kgo.CooperativeStickyBalancer()}
	key, value, _ := strings.Cut(setting, "=")
	switch key {
	case "group.id":
		return []kgo.Opt{kgo.ConsumerGroup(value)}
	case "group.instance.id":
		return []kgo.Opt{kgo.InstanceID(value)}
	case "group.protocol":
		return map[string][]kgo.Opt{"consumer": {kgo.ServerSideBalancer()}}[value]
	case "partition.assignment.strategy", "group.remote.assignor":
		var chosen []kgo.GroupBalancer
		for _, name := range strings.Split(value, ",") {
			chosen = append(chosen, balancers[name])
		}
		return []kgo.Opt{kgo.Balancers(chosen...)}
	case "session.timeout.ms":
		return []kgo.Opt{kgo.SessionTimeout(millis(value))}
	case "heartbeat.interval.ms":
		return []kgo.Opt{kgo.HeartbeatInterval(millis(value))}
	case "metadata.max.age.ms":
		return []kgo.Opt{kgo.MetadataMinAge(millis(value) / 4), kgo.MetadataMaxAge(millis(value))}
	}
	fatal(fmt.Errorf("unknown setting %s", key))
	return nil
}

func reportAndCommit(client *kgo.Client, records []*kgo.Record) {
	first, last := records[0], records[len(records)-1]
	for _, record := range records {
		event := fields{"topic": record.Topic, "partition": record.Partition, "offset": record.Offset, "key": nil, "value": string(record.Value)}
		if record.Key != nil {
			event["key"] = string(record.Key)
		}
		emit("record_data", event)
	}
	emit("records_consumed", fields{"count": len(records), "partitions": []fields{
		{"topic": last.Topic, "partition": last.Partition, "count": len(records), "minOffset": first.Offset, "maxOffset": last.Offset}}})
	err := client.CommitRecords(context.Background(), last)
	emit("offsets_committed", fields{"success": err == nil, "error": fmt.Sprint(err), "offsets": []fields{
		{"topic": last.Topic, "partition": last.Partition, "offset": last.Offset + 1}}})
}

// member reads in a group until it gets a signal or another process takes its instance id. It returns the exit code.
func member(bootstrap, topic string, settings []string) int {
	options := []kgo.Opt{kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.BlockRebalanceOnPoll(), kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, func() string { return fmt.Sprint(time.Now().UnixMilli(), " ") })),
		kgo.OnPartitionsAssigned(listener("partitions_assigned")), kgo.OnPartitionsRevoked(listener("partitions_revoked")),
		kgo.OnPartitionsLost(listener("partitions_revoked"))}
	for _, setting := range settings {
		options = append(options, memberOptions(setting)...)
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	signals, code := make(chan os.Signal, 1), make(chan int, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	go func() {
		code <- 128 + int((<-signals).(syscall.Signal))
		stop()
	}()
	emit("startup_complete", fields{})
	client, err := kgo.NewClient(options...)
	fatal(err)
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachPartition(func(partition kgo.FetchTopicPartition) {
			if errors.Is(partition.Err, kerr.FencedInstanceID) {
				code <- 0
				stop()
			}
			if len(partition.Records) > 0 {
				reportAndCommit(client, partition.Records)
			}
		})
		client.AllowRebalance()
	}
	client.Close()
	emit("shutdown_complete", fields{})
	return <-code
}
