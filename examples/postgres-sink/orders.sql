-- The primary key lets the sink repeat a batch, as it does after a crash.
CREATE TABLE orders (
  kafka_partition integer,
  kafka_offset bigint,
  customer text NOT NULL,
  cents integer NOT NULL,
  PRIMARY KEY (kafka_partition, kafka_offset)
);
