<configuration>
  <appender name="out" class="ch.qos.logback.core.ConsoleAppender">
    <encoder><pattern>%level %logger{0}: %msg%n</pattern></encoder>
  </appender>
  <!-- INFO shows how the client connects and reconnects. -->
  <root level="ERROR"><appender-ref ref="out"/></root>
</configuration>
