<!-- Confluent's Parallel Consumer, for ./dev bench processing.
     It brings its own Kafka client, because it needs a class that Kafka 4.4 no longer has. Logging comes from ../pom.xml. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>klamm.tests</groupId><artifactId>parallel-consumer-peer</artifactId><version>1</version><packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>io.confluent.parallelconsumer</groupId><artifactId>parallel-consumer-core</artifactId><version>0.5.3.3</version>
      <exclusions><exclusion><groupId>org.slf4j</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
  </dependencies>
</project>
