<!-- The project in which the JUnit recipe of docs/guide/explore-recipes.md runs. peers.py fills in the version. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>klamm.tests</groupId><artifactId>junit-peer</artifactId><version>1</version>
  <properties><maven.compiler.source>17</maven.compiler.source><maven.compiler.target>17</maven.compiler.target></properties>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-clients</artifactId><version>KAFKA_VERSION</version></dependency>
    <dependency><groupId>org.junit.platform</groupId><artifactId>junit-platform-console-standalone</artifactId><version>6.1.3</version></dependency>
  </dependencies>
</project>
