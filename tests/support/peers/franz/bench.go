// The franz-go client for ./dev bench. Produces with a callback per record, and consumes with PollFetches.
package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/rand"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

type benchOptions struct {
	values   map[string]string
	settings map[string]string
}

func benchArguments(words []string) benchOptions {
	options := benchOptions{map[string]string{}, map[string]string{}}
	for at := 0; at+1 < len(words); at += 2 {
		name := strings.TrimPrefix(words[at], "--")
		if key, value, found := strings.Cut(words[at+1], "="); found && name == "set" {
			options.settings[key] = value
		} else {
			options.values[name] = words[at+1]
		}
	}
	return options
}

func (o benchOptions) number(name string) int {
	number, err := strconv.Atoi(o.values[name])
	fatal(err)
	return number
}

// setting returns whether a number was set, and the number.
func (o benchOptions) setting(name string) (int, bool) {
	text, found := o.settings[name]
	if !found {
		return 0, false
	}
	number, err := strconv.Atoi(text)
	fatal(err)
	return number, true
}

func (o benchOptions) payload() [][]byte {
	content, err := os.ReadFile(o.values["payload"])
	fatal(err)
	return bytes.Split(content, []byte("\n"))
}

func (o benchOptions) producer() []kgo.Opt {
	codecs := map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}
	options := []kgo.Opt{kgo.SeedBrokers(o.values["bootstrap"]), kgo.DefaultProduceTopic(o.values["topic"]),
		kgo.ProducerBatchCompression(codecs[o.settings["codec"]])}
	if size, found := o.setting("batch"); found {
		options = append(options, kgo.ProducerBatchMaxBytes(int32(size)), kgo.MaxBufferedRecords(1_000_000))
	}
	if size, found := o.setting("buffered-bytes"); found {
		options = append(options, kgo.MaxBufferedBytes(size))
	}
	if linger, found := o.setting("linger-ms"); found {
		options = append(options, kgo.ProducerLinger(time.Duration(linger)*time.Millisecond))
	}
	if file, found := o.settings["ca"]; found {
		certificate, err := os.ReadFile(file)
		fatal(err)
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(certificate)
		options = append(options, kgo.DialTLSConfig(&tls.Config{RootCAs: roots}))
	}
	if o.settings["acks"] == "1" {
		options = append(options, kgo.RequiredAcks(kgo.LeaderAck()))
	}
	if o.settings["idempotent"] == "false" {
		options = append(options, kgo.DisableIdempotentWrite())
		if requests, found := o.setting("in-flight"); found { // an idempotent producer has its own limit
			options = append(options, kgo.MaxProduceRequestsInflightPerBroker(requests))
		}
	}
	return options
}

func (o benchOptions) consumer() []kgo.Opt {
	offsets := map[int32]kgo.Offset{}
	for partition := 0; partition < o.number("partitions"); partition++ {
		offsets[int32(partition)] = kgo.NewOffset().At(0)
	}
	return []kgo.Opt{kgo.SeedBrokers(o.values["bootstrap"]),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{o.values["topic"]: offsets})}
}

// throughput is the measuring loop of tests/bench/clients/throughput.h.
type throughput struct {
	over atomic.Bool
	sent atomic.Int64
	_    [64]byte
	done atomic.Int64
}

type reading struct {
	records, cpu int64
	at           time.Time
}

func (t *throughput) await(records, millis int) reading {
	deadline := time.Now().Add(time.Duration(millis) * time.Millisecond)
	for t.done.Load() < int64(records) && time.Now().Before(deadline) {
		time.Sleep(5 * time.Millisecond)
	}
	var usage syscall.Rusage
	fatal(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return reading{t.done.Load(), usage.Utime.Nano() + usage.Stime.Nano(), time.Now()}
}

func (t *throughput) run(o benchOptions, work func()) {
	start := t.await(0, 0)
	for n := 0; n < o.number("threads"); n++ {
		go work()
	}
	if t.await(1, 20_000).records == 0 {
		fatal(fmt.Errorf("no record was acknowledged or read"))
	}
	begin := t.await(o.number("count")/4, o.number("warmup-millis"))
	end := t.await(o.number("count"), o.number("millis"))
	t.over.Store(true)
	if end.records == begin.records {
		begin = start
	}
	records := float64(end.records - begin.records)
	fmt.Printf("{\"rate\": %.0f, \"cpu_ns\": %.1f, \"done\": %d, \"sent\": %d}\n",
		records/end.at.Sub(begin.at).Seconds(), float64(end.cpu-begin.cpu)/records, end.records, t.sent.Load())
}

func benchProduce(ctx context.Context, o benchOptions) {
	const block = 1024
	lines, limit, hasKeys, t := o.payload(), int64(o.number("count")), o.number("keys") != 0, &throughput{}
	client, err := kgo.NewClient(o.producer()...)
	fatal(err)
	onResult := func(_ *kgo.Record, err error) {
		fatal(err)
		t.done.Add(1)
	}
	t.run(o, func() {
		random := rand.New(rand.NewSource(1))
		for end := t.sent.Add(block); end-block < limit && !t.over.Load(); end = t.sent.Add(block) {
			for n := end - block; n < end; n++ {
				record := &kgo.Record{Value: lines[random.Intn(len(lines))]}
				if hasKeys {
					record.Key = binary.LittleEndian.AppendUint64(nil, uint64(n))
				}
				client.Produce(ctx, record, onResult)
			}
		}
	})
}

func benchConsume(ctx context.Context, o benchOptions) {
	size, t := o.number("size"), &throughput{}
	client, err := kgo.NewClient(o.consumer()...)
	fatal(err)
	t.run(o, func() {
		for {
			fetches := client.PollFetches(ctx)
			fatal(fetches.Err())
			fetches.EachRecord(func(record *kgo.Record) {
				if len(record.Value) != size {
					fatal(fmt.Errorf("a value does not have the size given by --size"))
				}
			})
			t.done.Add(int64(fetches.NumRecords()))
		}
	})
}

// delays holds latencies in nanoseconds, measured from when a record was due and from its send call.
type delays struct {
	lock      sync.Mutex
	due, sent []int64
}

func (d *delays) add(due, sent time.Time) {
	d.lock.Lock()
	defer d.lock.Unlock()
	d.due = append(d.due, time.Since(due).Nanoseconds())
	d.sent = append(d.sent, time.Since(sent).Nanoseconds())
}

func (d *delays) print() {
	said := map[string]any{"records": len(d.due)}
	for prefix, list := range map[string][]int64{"": d.due, "call_": d.sent} {
		sort.Slice(list, func(a, b int) bool { return list[a] < list[b] })
		for name, share := range map[string]float64{"p50_us": 0.5, "p99_us": 0.99, "p999_us": 0.999, "max_us": 1} {
			said[prefix+name] = float64(list[min(int(share*float64(len(list))), len(list)-1)]) / 1000
		}
	}
	text, err := json.Marshal(said)
	fatal(err)
	fmt.Println(string(text))
}

// schedule warms up, then calls send with each record's due time.
func (o benchOptions) schedule(send func(n int, due time.Time)) {
	count, step := o.number("count")+o.number("warmup"), time.Second/time.Duration(o.number("rate"))
	start := time.Now().Add(20 * time.Millisecond)
	for n := 0; n < count; n++ {
		due := start.Add(time.Duration(n) * step)
		if wait := time.Until(due); wait > 0 {
			time.Sleep(wait)
		}
		send(n, due)
	}
}

func benchLatency(ctx context.Context, o benchOptions) {
	lines, warmup, found := o.payload(), o.number("warmup"), &delays{}
	client, err := kgo.NewClient(o.producer()...)
	fatal(err)
	defer client.Close()
	o.schedule(func(n int, due time.Time) {
		sent := time.Now()
		client.Produce(ctx, &kgo.Record{Value: lines[n%len(lines)]}, func(_ *kgo.Record, err error) {
			fatal(err)
			if n >= warmup {
				found.add(due, sent)
			}
		})
	})
	fatal(client.Flush(ctx))
	found.print()
}

func benchEndToEnd(ctx context.Context, o benchOptions) {
	lines, total, found := o.payload(), o.number("count")+o.number("warmup"), &delays{}
	consumer, err := kgo.NewClient(o.consumer()...)
	fatal(err)
	defer consumer.Close()
	producer, err := kgo.NewClient(o.producer()...)
	fatal(err)
	defer producer.Close()
	base, done := time.Now(), make(chan struct{})
	go func() {
		for seen := 0; seen < total; {
			fetches := consumer.PollFetches(ctx)
			fatal(fetches.Err())
			fetches.EachRecord(func(record *kgo.Record) {
				if seen++; seen > o.number("warmup") {
					due, sent := binary.BigEndian.Uint64(record.Key), binary.BigEndian.Uint64(record.Key[8:])
					found.add(base.Add(time.Duration(due)), base.Add(time.Duration(sent)))
				}
			})
		}
		close(done)
	}()
	o.schedule(func(n int, due time.Time) {
		key := make([]byte, 16)
		binary.BigEndian.PutUint64(key, uint64(due.Sub(base)))
		binary.BigEndian.PutUint64(key[8:], uint64(time.Since(base)))
		producer.Produce(ctx, &kgo.Record{Key: key, Value: lines[n%len(lines)]}, func(_ *kgo.Record, err error) { fatal(err) })
	})
	fatal(producer.Flush(ctx))
	<-done
	found.print()
}

func bench(ctx context.Context, mode string, words []string) {
	modes := map[string]func(context.Context, benchOptions){
		"produce": benchProduce, "consume": benchConsume, "latency": benchLatency, "end-to-end": benchEndToEnd}
	run, found := modes[mode]
	if !found {
		fatal(fmt.Errorf("bench has no mode '%s'", mode))
	}
	run(ctx, benchArguments(words))
}
