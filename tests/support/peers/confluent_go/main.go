// Exchanges orders with confluent-kafka-go's serializers; see ../README.md.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/avrov2"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/jsonschema"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
	"github.com/jhump/protoreflect/desc/protoparse"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
)

// The serializers derive their own Avro and JSON schemas from these types.
type Price struct {
	Cents int64 `avro:"cents" json:"cents"`
}

type Order struct {
	Note  *string  `avro:"note" json:"note,omitempty"`
	Item  string   `avro:"item" json:"item"`
	Price Price    `avro:"price" json:"price"`
	Tags  []string `avro:"tags" json:"tags"`
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

type codec struct {
	topic    string
	writer   serde.Serializer
	reader   serde.Deserializer
	newOrder func() any
}

func newCodec(url, topic string, role serde.Type) codec {
	registry := must(schemaregistry.NewClient(schemaregistry.NewConfig(url)))
	words := strings.Split(topic, "-")
	form := serde.PrefixSchemaIDSerializer
	if words[1] == "header" {
		form = serde.HeaderSchemaIDSerializer
	}
	plain := func() any { return &Order{} }
	switch words[0] {
	case "avro":
		writer := must(avrov2.NewSerializer(registry, role, avrov2.NewSerializerConfig()))
		writer.SchemaIDSerializer = form
		return codec{topic, writer, must(avrov2.NewDeserializer(registry, role, avrov2.NewDeserializerConfig())), plain}
	case "json":
		writer := must(jsonschema.NewSerializer(registry, role, jsonschema.NewSerializerConfig()))
		writer.SchemaIDSerializer = form
		settings := jsonschema.NewDeserializerConfig()
		settings.EnableValidation = true
		return codec{topic, writer, must(jsonschema.NewDeserializer(registry, role, settings)), plain}
	}
	order := must(protoparse.Parser{}.ParseFiles("order.proto"))[0].FindMessage("shop.Basket.Order").UnwrapMessage()
	writer := must(protobuf.NewSerializer(registry, role, protobuf.NewSerializerConfig()))
	writer.SchemaIDSerializer = form
	reader := must(protobuf.NewDeserializer(registry, role, protobuf.NewDeserializerConfig()))
	return codec{topic, writer, reader, func() any { return dynamicpb.NewMessage(order) }}
}

func (c codec) write(text []byte, record *kafka.Message) []byte {
	order := c.newOrder()
	if string(text) == "null" {
		order = nil
	} else if message, ok := order.(proto.Message); ok {
		check(protojson.Unmarshal(text, message))
	} else {
		check(json.Unmarshal(text, order))
	}
	headers, data, err := c.writer.SerializeWithHeaders(c.topic, order)
	record.Headers = append(record.Headers, headers...)
	return must(data, err)
}

func (c codec) read(data []byte, record *kafka.Message) []byte {
	if data == nil {
		return []byte("null")
	}
	order := c.newOrder()
	check(c.reader.DeserializeWithHeadersInto(c.topic, record.Headers, data, order))
	if message, ok := order.(proto.Message); ok {
		return must(protojson.Marshal(message))
	}
	return must(json.Marshal(order))
}

func produce(bootstrap string, key, value codec, lines []string) {
	producer := must(kafka.NewProducer(&kafka.ConfigMap{"bootstrap.servers": bootstrap}))
	defer producer.Close()
	reports := make(chan kafka.Event, 1)
	for _, line := range lines {
		var pair [2]json.RawMessage
		check(json.Unmarshal([]byte(line), &pair))
		record := &kafka.Message{TopicPartition: kafka.TopicPartition{Topic: &key.topic}}
		record.Key = key.write(pair[0], record)
		record.Value = value.write(pair[1], record)
		check(producer.Produce(record, reports))
		check((<-reports).(*kafka.Message).TopicPartition.Error)
	}
}

func consume(bootstrap string, key, value codec, lines []string) {
	settings := kafka.ConfigMap{"bootstrap.servers": bootstrap, "group.id": "go", "enable.auto.commit": false}
	consumer := must(kafka.NewConsumer(&settings))
	defer consumer.Close()
	check(consumer.Assign([]kafka.TopicPartition{{Topic: &key.topic}}))
	for range lines {
		record := must(consumer.ReadMessage(time.Minute))
		fmt.Printf("[%s,%s]\n", key.read(record.Key, record), value.read(record.Value, record))
	}
}

func main() {
	action, bootstrap, url := consume, os.Args[2], os.Args[3]
	if os.Args[1] == "produce" {
		action = produce
	}
	lines := strings.Split(strings.TrimSpace(string(must(io.ReadAll(os.Stdin)))), "\n")
	for _, topic := range os.Args[4:] {
		action(bootstrap, newCodec(url, topic, serde.KeySerde), newCodec(url, topic, serde.ValueSerde), lines)
	}
}
