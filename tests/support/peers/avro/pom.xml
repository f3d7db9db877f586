<!-- Apache Avro's Java library, and its compiler for the benchmark's generated class. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>klamm.tests</groupId><artifactId>avro-peer</artifactId><version>1</version><packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.apache.avro</groupId><artifactId>avro-compiler</artifactId><version>1.12.2</version></dependency>
  </dependencies>
</project>
