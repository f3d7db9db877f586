<!-- The broker of an older release of Apache Kafka. klammtest/kafka.py sets the properties. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>klamm.tests</groupId><artifactId>older-kafka-peer</artifactId><version>1</version><packaging>pom</packaging>
  <properties><scala.version>2.13</scala.version></properties>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_${scala.version}</artifactId><version>${kafka.version}</version></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-simple</artifactId><version>1.7.36</version></dependency>
  </dependencies>
  <profiles>
    <profile>
      <!-- These releases have no build for Scala 2.13, and their ZooKeeper 3.4 cannot connect on Java 14 or later. -->
      <id>before-2.4</id>
      <properties><scala.version>2.12</scala.version></properties>
      <dependencies>
        <dependency><groupId>org.apache.zookeeper</groupId><artifactId>zookeeper</artifactId><version>3.5.9</version></dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
