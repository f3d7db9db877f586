/* Keeps the code that every broker runs apart from the code of features that may be off. Linux maps 64 KB around each instruction
   that runs, so scattered unused code would be resident too. The first matching pattern wins. The order affects only memory use. */
SECTIONS {
  .text.grouped : {
    /* Only members of a cluster act as clients. */
    *(.text._Z*6client* .text._Z*15ControllerProxy*)

    /* Exceptions to the next groups: the templates that every broker runs. */
    *(.text._Z*8protocol*ApiVersions* .text._Z*8protocol*MetadataRe* .text._Z*8protocol*ProduceRe* .text._Z*8protocol*CreateTopics*
      .text._Z*8protocol*RequestHeader* .text._Z*8protocol*LeaderChange* .text._Z*8protocol*FeatureLevelRecord*
      .text._Z*8protocol*RegisterBrokerRecord* .text._Z*8protocol*BrokerRegistrationChange* .text._Z*8protocol*TopicRecord*
      .text._Z*8protocol*PartitionRecord* .text._Z*9ShardHost* .text._Z*11GroupConfig*)

    /* Templates for the other messages, and for groups, transactions, logins, faults, metrics and exceptions. */
    *(.text._Z*8protocol*Request* .text._Z*8protocol*Response* .text._Z*8protocol*[a-z]Record* .text._Z*8protocol*Value*)
    *(.text._Z*11coordinator* .text._Z*8security* .text._Z*14authentication* .text._Z*6faults* .text._Z*4http* .text._Z*11klamm_boost*
      .text._Z*10prometheus* .text._Z*14CodedException* .text._Z*11makeDerived*)

    /* Whole layers. */
    *libklamm_client.a:*(.text) *libklamm_replication.a:*(.text) *libklamm_security.a:*(.text) *libklamm_authentication.a:*(.text)
    *libklamm_faults.a:*(.text) *libklamm_broker_metrics.a:*(.text) *libklamm_http.a:*(.text)
  }
} INSERT AFTER .text;
