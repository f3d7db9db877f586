<!-- OpenTelemetry's instrumentation of the Java client, for system.clients.tracing. It runs on the client in ../pom.xml. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>klamm.tests</groupId><artifactId>otel-peer</artifactId><version>1</version><packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>io.opentelemetry.instrumentation</groupId><artifactId>opentelemetry-kafka-clients-2.6</artifactId><version>2.34.0-alpha</version>
    </dependency>
    <dependency>
      <groupId>io.opentelemetry</groupId><artifactId>opentelemetry-sdk</artifactId><version>1.68.0</version>  <!-- The instrumentation fails with a later one. -->
    </dependency>
  </dependencies>
</project>
