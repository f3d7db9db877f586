<!-- The project in which the JUnit tests of the guides run. peers.py fills in the version. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>klamm.tests</groupId><artifactId>junit-peer</artifactId><version>1</version>
  <properties>
    <maven.compiler.release>25</maven.compiler.release>
    <surefire>3.7.0</surefire>
  </properties>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-clients</artifactId><version>KAFKA_VERSION</version></dependency>
    <dependency><groupId>org.junit.platform</groupId><artifactId>junit-platform-console-standalone</artifactId><version>6.1.3</version></dependency>
  </dependencies>
  <build><plugins><plugin>
    <artifactId>maven-surefire-plugin</artifactId><version>${surefire}</version>
    <dependencies>  <!-- Surefire does not recognize JUnit in the standalone jar, and would run no test. -->
      <dependency><groupId>org.apache.maven.surefire</groupId><artifactId>surefire-junit-platform</artifactId><version>${surefire}</version></dependency>
    </dependencies>
  </plugin></plugins></build>
</project>
