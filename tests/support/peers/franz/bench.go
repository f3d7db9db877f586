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

func (o benchOptions) connection() []kgo.Opt {
	options := []kgo.Opt{kgo.SeedBrokers(strings.Split(o.values["bootstrap"], ",")...)}
	if file, found := o.settings["ca"]; found {
		certificate, err := os.ReadFile(file)
		fatal(err)
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(certificate)
		options = append(options, kgo.DialTLSConfig(&tls.Config{RootCAs: roots}))
	}
	return options
}

func (o benchOptions) producer() []kgo.Opt {
	codecs := map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}
	options := append(o.connection(), kgo.DefaultProduceTopic(o.values["topic"]),
		kgo.ProducerBatchCompression(codecs[o.settings["codec"]]))
	if size, found := o.setting("batch"); found {
		options = append(options, kgo.ProducerBatchMaxBytes(int32(size)), kgo.MaxBufferedRecords(1_000_000))
	}
	if size, found := o.setting("buffered-bytes"); found {
		options = append(options, kgo.MaxBufferedBytes(size))
	}
	if linger, found := o.setting("linger-ms"); found {
		options = append(options, kgo.ProducerLinger(time.Duration(linger)*time.Millisecond))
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
	return append(o.connection(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{o.values["topic"]: offsets}))
}

func cpuNanos() int64 {
	var usage syscall.Rusage
	fatal(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return usage.Utime.Nano() + usage.Stime.Nano()
}

// throughput is the measuring loop of tests/bench/clients/throughput.h.
type throughput struct {
	pace  int64 // records per second; 0 is full speed
	start time.Time
	over  atomic.Bool
	sent  atomic.Int64
	_     [64]byte
	done  atomic.Int64
}

func newThroughput(o benchOptions) *throughput {
	return &throughput{pace: int64(o.number("pace"))}
}

// keepPace sleeps until the records are due. The schedule starts with the first record.
func (t *throughput) keepPace(records int64) {
	if t.pace == 0 || records == 0 {
		return
	}
	if t.start.IsZero() {
		t.start = time.Now()
	}
	time.Sleep(time.Until(t.start.Add(time.Duration(records) * time.Second / time.Duration(t.pace))))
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
	return reading{t.done.Load(), cpuNanos(), time.Now()}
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
	lines, limit, hasKeys, t := o.payload(), int64(o.number("count")), o.number("keys") != 0, newThroughput(o)
	block := int64(min(1024, 1<<20/(o.number("size")+1)+1))
	if t.pace > 0 {
		block = t.pace/1000 + 1
	}
	client, err := kgo.NewClient(o.producer()...)
	fatal(err)
	onResult := func(_ *kgo.Record, err error) {
		fatal(err)
		t.done.Add(1)
	}
	t.run(o, func() {
		random := rand.New(rand.NewSource(1))
		for end := t.sent.Add(block); end-block < limit && !t.over.Load(); end = t.sent.Add(block) {
			t.keepPace(end - block)
			for n := end - block; n < min(end, limit); n++ {
				record := &kgo.Record{Value: lines[random.Intn(len(lines))]}
				if hasKeys {
					record.Key = binary.LittleEndian.AppendUint64(nil, uint64(n))
				}
				client.Produce(ctx, record, onResult)
			}
		}
	})
}

// readAll reads at full speed, or at --pace. valueSize takes each record, and returns the size of its value.
func readAll(ctx context.Context, o benchOptions, options []kgo.Opt, valueSize func(*kgo.Record) int) {
	size, t := o.number("size"), newThroughput(o)
	perPoll := 0 // all that have arrived
	if t.pace > 0 {
		perPoll = 500
	}
	client, err := kgo.NewClient(options...)
	fatal(err)
	t.run(o, func() {
		for {
			fetches := client.PollRecords(ctx, perPoll)
			fatal(fetches.Err())
			fetches.EachRecord(func(record *kgo.Record) {
				if valueSize(record) != size {
					fatal(fmt.Errorf("a value does not have the size given by --size"))
				}
			})
			t.keepPace(t.done.Add(int64(fetches.NumRecords())))
		}
	})
}

func benchConsume(ctx context.Context, o benchOptions) {
	readAll(ctx, o, o.consumer(), func(record *kgo.Record) int { return len(record.Value) })
}

var lastKey, lastValue string // global, so that the compiler keeps the copies

func benchStrings(ctx context.Context, o benchOptions) {
	options := append(o.connection(), kgo.ConsumerGroup(o.values["group"]),
		kgo.ConsumeTopics(o.values["topic"]), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	readAll(ctx, o, options, func(record *kgo.Record) int {
		lastKey, lastValue = string(record.Key), string(record.Value)
		return len(lastValue)
	})
}

// benchFirstSends is timeFirstSends() of tests/bench/clients/bench_client.h.
func benchFirstSends(ctx context.Context, o benchOptions) {
	client, err := kgo.NewClient(o.producer()...)
	fatal(err)
	sendRange := func(first, last int) {
		for n := first; n <= last; n++ {
			record := &kgo.Record{Topic: o.values["topic"] + "-" + strconv.Itoa(n), Value: []byte("x")}
			client.Produce(ctx, record, func(_ *kgo.Record, err error) { fatal(err) })
		}
		fatal(client.Flush(ctx))
	}
	sendRange(0, 0)
	start := cpuNanos()
	sendRange(1, o.number("count"))
	fmt.Printf("{\"cpu_ms\": %.2f}\n", float64(cpuNanos()-start)/1e6)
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

func (d *delays) print(figures map[string]any) {
	figures["records"] = len(d.due)
	for prefix, list := range map[string][]int64{"": d.due, "call_": d.sent} {
		sort.Slice(list, func(a, b int) bool { return list[a] < list[b] })
		for name, share := range map[string]float64{"p50_us": 0.5, "p99_us": 0.99, "p999_us": 0.999, "max_us": 1} {
			figures[prefix+name] = float64(list[min(int(share*float64(len(list))), len(list)-1)]) / 1000
		}
	}
	text, err := json.Marshal(figures)
	fatal(err)
	fmt.Println(string(text))
}

// schedule calls send with the due time of each record from first up to end.
func schedule(first, end, rate int, send func(n int, due time.Time)) {
	sleep, start, step := newSleeper(), time.Now().Add(20*time.Millisecond), time.Second/time.Duration(rate)
	for n := first; n < end; n++ {
		due := start.Add(time.Duration(n-first) * step)
		if wait := time.Until(due); wait > 0 {
			sleep(wait)
		}
		send(n, due)
	}
}

// pacingMicros returns the CPU time of one step of a schedule that sends nothing.
func pacingMicros(steps, rate int) float64 {
	var start int64
	schedule(0, steps+1, rate, func(n int, _ time.Time) {
		if n == 0 {
			start = cpuNanos()
		}
	})
	return float64(cpuNanos()-start) / 1000 / float64(steps)
}

func benchLatency(ctx context.Context, o benchOptions) {
	lines, warmup, found := o.payload(), o.number("warmup"), &delays{}
	client, err := kgo.NewClient(o.producer()...)
	fatal(err)
	defer client.Close()
	schedule(0, warmup+o.number("count"), o.number("rate"), func(n int, due time.Time) {
		sent := time.Now()
		client.Produce(ctx, &kgo.Record{Value: lines[n%len(lines)]}, func(_ *kgo.Record, err error) {
			fatal(err)
			if n >= warmup {
				found.add(due, sent)
			}
		})
	})
	fatal(client.Flush(ctx))
	found.print(map[string]any{})
}

// benchEndToEnd is the measuring loop of tests/bench/clients/end_to_end.h.
func benchEndToEnd(ctx context.Context, o benchOptions) {
	lines, warmup, count, rate := o.payload(), o.number("warmup"), o.number("count"), o.number("rate")
	consumer, err := kgo.NewClient(o.consumer()...)
	fatal(err)
	producer, err := kgo.NewClient(o.producer()...)
	fatal(err)
	base, found, allRead := time.Now(), &delays{}, make(chan struct{})
	times := make([]struct{ due, sent atomic.Int64 }, warmup+count) // by key
	go func() {
		for seen := 0; seen < len(times); {
			fetches := consumer.PollFetches(ctx)
			fatal(fetches.Err())
			fetches.EachRecord(func(record *kgo.Record) {
				if n := int(binary.LittleEndian.Uint64(record.Key)); n >= warmup {
					found.add(base.Add(time.Duration(times[n].due.Load())), base.Add(time.Duration(times[n].sent.Load())))
				}
				if seen++; seen == warmup || seen == len(times) {
					allRead <- struct{}{}
				}
			})
		}
	}()
	onResult := func(_ *kgo.Record, err error) { fatal(err) }
	sendRange := func(first, end, rate int) {
		schedule(first, end, rate, func(n int, due time.Time) {
			times[n].due.Store(int64(due.Sub(base)))
			times[n].sent.Store(int64(time.Since(base)))
			key := binary.LittleEndian.AppendUint64(nil, uint64(n))
			producer.Produce(ctx, &kgo.Record{Key: key, Value: lines[n%len(lines)]}, onResult)
		})
		if end > first {
			<-allRead
		}
		fatal(producer.Flush(ctx))
	}
	sendRange(0, warmup, o.number("warmup-rate"))
	if o.values["pause"] == "1" {
		fmt.Println("warm")
		_, _ = os.Stdin.Read(make([]byte, 1))
	}
	start := cpuNanos()
	sendRange(warmup, warmup+count, rate)
	cpuMicros := float64(cpuNanos()-start) / 1000 / float64(count)
	producer.Close()
	consumer.Close()
	found.print(map[string]any{"cpu_us": cpuMicros, "pacing_us": pacingMicros(count/10+1, rate)})
}

func bench(ctx context.Context, mode string, words []string) {
	modes := map[string]func(context.Context, benchOptions){"produce": benchProduce, "consume": benchConsume,
		"strings": benchStrings, "latency": benchLatency, "end-to-end": benchEndToEnd, "first-sends": benchFirstSends}
	run, found := modes[mode]
	if !found {
		fatal(fmt.Errorf("bench has no mode '%s'", mode))
	}
	run(ctx, benchArguments(words))
}
