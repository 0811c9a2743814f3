# Run: promtool test rules kith.test.yml
rule_files: [kith.rules.yml]
evaluation_interval: 15s
tests:
  - name: a member that restarts within two minutes alerts nobody, a missing one does
    interval: 15s
    input_series:
      - series: 'kith_members_missing{job="kith", instance="a"}'
        values: '0x3 1x6 0x20 1x20'
      - series: 'kith_members_missing{job="kith", instance="b"}'
        values: '0x3 1x6 0x20 1x20'
    alert_rule_test:
      - {eval_time: 2m, alertname: KithMemberMissing}
      - {eval_time: 5m, alertname: KithMemberMissing}
      - eval_time: 11m
        alertname: KithMemberMissing
        exp_alerts:
          - exp_labels: {job: kith, severity: page}
            exp_annotations:
              summary: "Members of kith have failed: 1"
              description: "Run kith status on any member: it names them, with the reason and the next command."

  - name: a node that is cut off, and one that does not join
    interval: 15s
    input_series:
      - series: 'kith_cut_off{job="kith", instance="a"}'
        values: '0x4 1x20'
      - series: 'kith_cut_off{job="kith", instance="b"}'
        values: '0x24'
      - series: 'kith_joined{job="kith", instance="a"}'
        values: '1x24'
      - series: 'kith_joined{job="kith", instance="b"}'
        values: '0x24'
    alert_rule_test:
      - {eval_time: 1m15s, alertname: KithCutOff}
      - eval_time: 2m
        alertname: KithCutOff
        exp_alerts:
          - exp_labels: {job: kith, instance: a, severity: page}
            exp_annotations:
              summary: a is cut off from kith
              description: The node hears few or none of the members that it observes. Check its network, then run kith status there.
      - {eval_time: 30s, alertname: KithNotJoined}
      - eval_time: 2m
        alertname: KithNotJoined
        exp_alerts:
          - exp_labels: {job: kith, instance: b, severity: page}
            exp_annotations:
              summary: b has not joined kith
              description: "Run kith status on this node: it names the seed and its error."

  - name: guests with bad links, and servers with bad links
    interval: 1m
    input_series:
      - {series: 'kith_refutations_total{job="guests", instance="a"}', values: '0+1x10'}
      - {series: 'kith_full_members{job="guests", instance="a"}', values: '2x10'}
      - {series: 'kith_suspicions_total{job="guests", instance="a"}', values: '0x10'}
      - {series: 'kith_refutations_total{job="guests", instance="b"}', values: '0x10'}
      - {series: 'kith_full_members{job="guests", instance="b"}', values: '2x10'}
      - {series: 'kith_suspicions_total{job="guests", instance="b"}', values: '0x10'}
      - {series: 'kith_refutations_total{job="servers", instance="a"}', values: '0+1x10'}
      - {series: 'kith_full_members{job="servers", instance="a"}', values: '2x10'}
      - {series: 'kith_suspicions_total{job="servers", instance="a"}', values: '0x10'}
      - {series: 'kith_refutations_total{job="servers", instance="b"}', values: '0x10'}
      - {series: 'kith_full_members{job="servers", instance="b"}', values: '1x10'}
      - {series: 'kith_suspicions_total{job="servers", instance="b"}', values: '0+1x10'}
    promql_expr_test:
      - expr: count by (job, alertname) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples:
          - {labels: '{job="servers", alertname="KithMembersDiffer"}', value: 1}
          - {labels: '{job="servers", alertname="KithWrongVerdicts"}', value: 1}

  - name: a divided cluster, and another one of the same size
    interval: 15s
    input_series:
      - series: 'kith_full_members{job="kith", instance="a"}'
        values: '6x4 3x20'
      - series: 'kith_full_members{job="kith", instance="b"}'
        values: '6x24'
      - series: 'kith_members{job="kith", instance="a", state="suspect"}'
        values: '1x24'
      - series: 'kith_full_members{job="other", instance="c"}'
        values: '2x24'
      - series: 'kith_crl_number{job="kith", instance="a"}'
        values: '7x80'
      - series: 'kith_crl_number{job="kith", instance="b"}'
        values: '7x4 8x76'
    alert_rule_test:
      - {eval_time: 1m30s, alertname: KithMembersDiffer}
      - eval_time: 4m15s
        alertname: KithMembersDiffer
        exp_alerts:
          - exp_labels: {job: kith, severity: page}
            exp_annotations:
              summary: Members of kith know different members
              description: The network is divided, or some nodes lack a revocation list. Compare kith members on the nodes with the most and the fewest.
      - {eval_time: 5m, alertname: KithRevocationListsDiffer}
      - eval_time: 15m
        alertname: KithRevocationListsDiffer
        exp_alerts:
          - exp_labels: {job: kith, severity: ticket}
            exp_annotations:
              summary: Some members of kith have an old revocation list
              description: They may still accept revoked certificates. Copy the newest list to them.

  - name: bad links and little processor time
    interval: 1m
    input_series:
      - series: 'kith_refutations_total{job="kith", instance="a"}'
        values: '0x4 1x2 3x20'
      - series: 'kith_refutations_total{job="kith", instance="b"}'
        values: '0x4 1x22'
      - series: 'kith_pauses_total{job="kith", instance="a"}'
        values: '0x4 2x2 5x20'
      - series: 'kith_heartbeat_loss_ratio{job="kith", instance="a"}'
        values: '0.1x4 0.25x22'
    alert_rule_test:
      - {eval_time: 6m, alertname: KithWrongVerdicts}
      - eval_time: 9m
        alertname: KithWrongVerdicts
        exp_alerts:
          - exp_labels: {job: kith, instance: a, severity: ticket}
            exp_annotations:
              summary: a was repeatedly considered dead, but is alive
              description: Its network loses packets, or its processor is overloaded.
      - eval_time: 9m
        alertname: KithPauses
        exp_alerts:
          - exp_labels: {job: kith, instance: a, severity: ticket}
            exp_annotations:
              summary: a stops for more than two heartbeats at a time
              description: "The process gets too little processor time: look for CPU limits, swapping and suspended machines."
      - {eval_time: 10m, alertname: KithHeartbeatLoss}
      - eval_time: 20m
        alertname: KithHeartbeatLoss
        exp_alerts:
          - exp_labels: {job: kith, instance: a, severity: ticket}
            exp_annotations:
              summary: a loses 25% of the heartbeats of a member
              description: Failures are noticed later. kith members on this node shows which member it is.

  - name: certificates that expire in 20, 10 and 2 days (times begin in 1970)
    interval: 1m
    input_series:
      - series: 'kith_certificate_expiry_timestamp_seconds{job="fine", instance="a", whose="self"}'
        values: '1728000x10'
      - series: 'kith_certificate_expiry_timestamp_seconds{job="soon", instance="b", whose="self"}'
        values: '1728000x10'
      - series: 'kith_certificate_expiry_timestamp_seconds{job="soon", instance="b", whose="first"}'
        values: '864000x10'
      - series: 'kith_certificate_expiry_timestamp_seconds{job="now", instance="c", whose="self"}'
        values: '172800x10'
    alert_rule_test:
      - eval_time: 0m
        alertname: KithCertificateExpiresSoon
        exp_alerts:
          - exp_labels: {job: soon, severity: ticket}
            exp_annotations:
              summary: A certificate in soon expires in 10d 0h 0m 0s
              description: It was not renewed automatically. kith dash shows whose it is, and kith status on that member the reason.
          - exp_labels: {job: now, severity: ticket}
            exp_annotations:
              summary: A certificate in now expires in 2d 0h 0m 0s
              description: It was not renewed automatically. kith dash shows whose it is, and kith status on that member the reason.
      - eval_time: 0m
        alertname: KithCertificateExpires
        exp_alerts:
          - exp_labels: {job: now, severity: page}
            exp_annotations:
              summary: A certificate in now expires in 2d 0h 0m 0s
              description: After that, the other members reject the node. Start a signer, or run kith certs renew NAME.

  - name: a port of which every tenth call fails, and one that is overloaded
    interval: 1m
    input_series:
      - series: 'kith_port_calls_total{job="kith", instance="a", port="80"}'
        values: '0+600x30'
      - series: 'kith_port_errors_total{job="kith", instance="a", port="80"}'
        values: '0+60x30'
      - series: 'kith_port_calls_total{job="kith", instance="a", port="81", kith_service="jobs"}'
        values: '0+600x30'
      - series: 'kith_port_errors_total{job="kith", instance="a", port="81", kith_service="jobs"}'
        values: '0+6x30'
      - series: 'kith_port_refused_total{job="kith", instance="a", port="81", kith_service="jobs", reason="busy"}'
        values: '0+1x30'
      - series: 'kith_port_refused_total{job="kith", instance="a", port="80", reason="not_allowed"}'
        values: '0+1x30'
    alert_rule_test:
      - eval_time: 20m
        alertname: KithPortErrors
        exp_alerts:
          - exp_labels: {job: kith, port: "80", severity: ticket}
            exp_annotations:
              summary: 10% of the calls to port 80 in kith fail
              description: The log of the service has the errors.
      - eval_time: 20m
        alertname: KithPortBusy
        exp_alerts:
          - exp_labels: {job: kith, port: "81", kith_service: jobs, severity: ticket}
            exp_annotations:
              summary: Port 81 (jobs) in kith rejects calls, because too many are waiting
              description: The handlers are too slow for the load. kith ports self shows who calls the port.

  - name: a port at which every second call times out, and one at which all expire in the queue
    interval: 1m
    input_series:
      - series: 'kith_port_calls_total{job="kith", instance="a", port="80"}'
        values: 0+100x30
      - series: 'kith_port_timeouts_total{job="kith", instance="a", port="80"}'
        values: 0+50x30
      - {series: 'kith_port_calls_total{job="kith", instance="a", port="81"}', values: 7x30}
      - {series: 'kith_port_timeouts_total{job="kith", instance="a", port="81"}', values: 0+120x30}
    alert_rule_test:
      - eval_time: 20m
        alertname: KithPortTimeouts
        exp_alerts:
          - exp_labels: {severity: ticket, job: kith, port: "80"}
            exp_annotations:
              summary: 0.83 calls per second to port 80 in kith time out
              description: The handler hangs or is too slow, or the callers allow too little time.
          - exp_labels: {severity: ticket, job: kith, port: "81"}
            exp_annotations:
              summary: 2.00 calls per second to port 81 in kith time out
              description: The handler hangs or is too slow, or the callers allow too little time.

  - name: calls that keep finding no provider, a short outage, and a mistyped name
    interval: 1m
    input_series:
      - {series: 'kith_service_no_provider{job="kith", instance="a", kith_service="jobs"}', values: 1x15 0x5}
      - {series: 'kith_service_no_provider{job="kith", instance="b", kith_service="jobs"}', values: 0x20}
      - {series: 'kith_problems{job="kith", instance="a", kind="service", severity="warning"}', values: 1x15 0x5}
      - {series: 'kith_service_no_provider{job="kith", instance="a", kith_service="web"}', values: 0 0 1 1 0x16}
      - {series: 'kith_service_no_provider{job="kith", instance="a", kith_service="jbos"}', values: 0x20}
      - {series: 'kith_service_calls_total{job="kith", instance="a", kith_service="jbos", result="no_provider"}', values: 0 1x19}
    alert_rule_test:
      - eval_time: 3m
        alertname: KithNoProvider
        exp_alerts:
          - exp_labels: {job: kith, kith_service: jobs, severity: page}
            exp_annotations:
              summary: Calls to @jobs in kith find no provider
              description: "Run kith status on a node where kith_service_no_provider is 1: it has the reason and the next command."
      - {eval_time: 15m, alertname: KithWarning, exp_alerts: []}
      - {eval_time: 19m, alertname: KithNoProvider, exp_alerts: []}

  - name: calls that keep finding no port or permission, and a short outage
    interval: 1m
    input_series:
      - {series: 'kith_problems{job="kith", instance="a", kind="calls", severity="warning"}', values: 2x15 0x5}
      - {series: 'kith_problems{job="kith", instance="b", kind="calls", severity="warning"}', values: 0 0 1 1 0x16}
    alert_rule_test:
      - eval_time: 3m
        alertname: KithCallsFail
        exp_alerts:
          - exp_labels: {job: kith, instance: a, severity: page}
            exp_annotations:
              summary: Calls of a find no port, or are not allowed
              description: "Run kith status on this node: it has the target, the reason and the next command."
      - {eval_time: 15m, alertname: KithWarning, exp_alerts: []}
      - {eval_time: 19m, alertname: KithCallsFail, exp_alerts: []}

  - name: problems with and without an alert of their own
    interval: 1m
    input_series:
      - series: 'kith_problems{job="kith", instance="a", kind="port", severity="failure"}'
        values: 1x5 0x15
      - series: 'kith_problems{job="kith", instance="a", kind="no-provider", severity="failure"}'
        values: 0 0 0 0 1 0x15
      - series: 'kith_problems{job="kith", instance="a", kind="dead", severity="failure"}'
        values: 1x20
      - series: 'kith_problems{job="kith", instance="a", kind="configuration", severity="warning"}'
        values: 1x20
      - series: 'kith_problems{job="kith", instance="a", kind="invitation", severity="warning"}'
        values: 1x20
    alert_rule_test:
      - eval_time: 4m
        alertname: KithFailure
        exp_alerts:
          - exp_labels: {job: kith, instance: a, kind: port, severity: page}
            exp_annotations:
              summary: a has a failure of the kind port
              description: "Run kith status on this node: it has the reason and the next command."
      - eval_time: 15m
        alertname: KithWarning
        exp_alerts:
          - exp_labels: {job: kith, instance: a, kind: configuration, severity: ticket}
            exp_annotations:
              summary: a has a warning of the kind configuration
              description: "Run kith status on this node: it has the reason and the next command."
      - eval_time: 9m
        alertname: KithFailure
        exp_alerts: []

  - name: the last member stops answering, service discovery removes it, or one member remains
    interval: 1m
    input_series:
      - {series: 'kith_joined{job="fixed", instance="a"}', values: 1x5 stale}
      - {series: 'up{job="fixed", instance="a"}', values: 1x5 0x10}
      - {series: 'kith_joined{job="discovered", instance="a"}', values: 1x5 stale}
      - {series: 'up{job="discovered", instance="a"}', values: 1x5 stale}
      - {series: 'kith_joined{job="healthy", instance="a"}', values: 1x15}
      - {series: 'up{job="healthy", instance="a"}', values: 1x15}
      - {series: 'up{job="healthy", instance="b"}', values: 0x15}
      - {series: 'up{job="other", instance="a"}', values: 0x15}
    alert_rule_test:
      - eval_time: 5m
        alertname: KithClusterDown
        exp_alerts: []
      - eval_time: 10m
        alertname: KithClusterDown
        exp_alerts:
          - exp_labels: {job: fixed, severity: page}
            exp_annotations:
              summary: No member of fixed answers Prometheus
              description: "No other alert can fire. Run kith status on a member, and check the targets of Prometheus."
          - exp_labels: {job: discovered, severity: page}
            exp_annotations:
              summary: No member of discovered answers Prometheus
              description: "No other alert can fire. Run kith status on a member, and check the targets of Prometheus."

  - name: rolling restarts and a partition, scraped every minute
    interval: 1m
    input_series:
      # The scrapes find different members down.
      - {series: 'kith_full_members{job="rolling", instance="a"}', values: 8x5 7 8 7 7 8 7 8x4}
      - {series: 'kith_full_members{job="rolling", instance="b"}', values: 8x5 8 7 8 8 7 8 8x4}
      # Only a is scraped while a member is down. The others restart, or are replaced by new targets.
      - {series: 'kith_full_members{job="in-step", instance="a"}', values: 8x5 7x5 8x4}
      - {series: 'kith_full_members{job="in-step", instance="b"}', values: 8x16}
      - {series: 'kith_gossip_bytes_total{job="in-step", instance="b", direction="out"}', values: 100+100x6 1+100x9}
      - {series: 'kith_gossip_bytes_total{job="in-step", instance="c", direction="out"}', values: 100+100x9 1+100x6}
      - {series: 'kith_full_members{job="replaced", instance="a"}', values: 8x5 7x5 8x4}
      - {series: 'kith_full_members{job="replaced", instance="b"}', values: 8x16}
      - {series: 'kith_joined{job="replaced", instance="c"}', values: _x7 1x9}
      - {series: 'kith_joined{job="replaced", instance="d"}', values: _x10 1x6}
      - {series: 'up{job="replaced", instance="a"}', values: 1x16}
      # A node that keeps restarting does not hide a partition.
      - {series: 'kith_full_members{job="divided", instance="a"}', values: 8x5 3x10}
      - {series: 'kith_full_members{job="divided", instance="b"}', values: 8x5 5x10}
      - {series: 'kith_gossip_bytes_total{job="divided", instance="c", direction="out"}', values: 100-1x16}
      # Nor does an earlier restart hide a difference of one.
      - {series: 'kith_full_members{job="one", instance="a"}', values: 8x5 7x10}
      - {series: 'kith_full_members{job="one", instance="b"}', values: 8x16}
      - {series: 'kith_gossip_bytes_total{job="one", instance="b", direction="out"}', values: 100+100x6 1+100x9}
    promql_expr_test:
      - expr: max by (job, alertname) (max_over_time(ALERTS{alertstate="firing"}[16m]))
        eval_time: 16m
        exp_samples:
          - {labels: '{job="divided", alertname="KithMembersDiffer"}', value: 1}
          - {labels: '{job="one", alertname="KithMembersDiffer"}', value: 1}

  - name: a rolling restart and a partition, scraped every 15 s
    interval: 15s
    input_series:
      - {series: 'kith_full_members{job="rolling", instance="a"}', values: 8x3 7 8 7 8 7 8 7 8 7 8 7 8 7 8 7 8 8x4}
      - {series: 'kith_full_members{job="rolling", instance="b"}', values: 8x3 8 7 8 7 8 7 8 7 8 7 8 7 8 7 8 1 8x4}
      - {series: 'kith_full_members{job="divided", instance="a"}', values: 8x3 3x20}
      - {series: 'kith_full_members{job="divided", instance="b"}', values: 8x3 5x20}
    promql_expr_test:
      - expr: max by (job, alertname) (max_over_time(ALERTS{alertstate="firing"}[6m]))
        eval_time: 6m
        exp_samples:
          - {labels: '{job="divided", alertname="KithMembersDiffer"}', value: 1}

  - name: faults that are interrupted every 40 s, one of 90 s and rare ones, scraped every 15 s
    interval: 15s
    input_series:
      - {series: 'kith_service_no_provider{job="flapping", instance="a", kith_service="jobs"}', values: 1 1 0 1 1 0 1 0 1 1 0 1 1 0 1 0 1 1 0 1 1 0 1 0 1 1 0 1 1 0 1 0}
      - {series: 'kith_members_missing{job="flapping", instance="a"}', values: 1 1 0 1 1 0 1 0 1 1 0 1 1 0 1 0 1 1 0 1 1 0 1 0 1 1 0 1 1 0 1 0}
      - {series: 'kith_problems{job="flapping", instance="a", kind="calls", severity="warning"}', values: 1 1 stale 1 1 stale 1 stale 1 1 stale 1 1 stale 1 stale 1 1 stale 1 1 stale 1 stale 1 1 stale 1 1 stale 1 stale}
      - {series: 'kith_problems{job="flapping", instance="a", kind="port", severity="failure"}', values: 1 1 stale 1 1 stale 1 stale 1 1 stale 1 1 stale 1 stale 1 1 stale 1 1 stale 1 stale 1 1 stale 1 1 stale 1 stale}
      - {series: 'kith_service_no_provider{job="short", instance="a", kith_service="jobs"}', values: 1x5 0x25}
      - {series: 'kith_members_missing{job="short", instance="a"}', values: 1x5 0x25}
      - {series: 'kith_problems{job="short", instance="a", kind="calls", severity="warning"}', values: 1x5 stale _x25}
      - {series: 'kith_problems{job="short", instance="a", kind="port", severity="failure"}', values: 1x5 stale _x25}
      - {series: 'kith_service_no_provider{job="rare", instance="a", kith_service="jobs"}', values: 1 1 0x5 1 1 0x5 1 1 0x5 1 1 0x5}
      - {series: 'kith_members_missing{job="rare", instance="a"}', values: 1 1 0x5 1 1 0x5 1 1 0x5 1 1 0x5}
      - {series: 'kith_problems{job="rare", instance="a", kind="calls", severity="warning"}', values: 1 1 stale _x5 1 1 stale _x5 1 1 stale _x5 1 1 stale _x5}
      - {series: 'kith_problems{job="rare", instance="a", kind="port", severity="failure"}', values: 1 1 stale _x5 1 1 stale _x5 1 1 stale _x5 1 1 stale _x5}
    promql_expr_test:
      - expr: max by (job, alertname) (max_over_time(ALERTS{alertstate="firing"}[7m45s]))
        eval_time: 7m45s
        exp_samples:
          - {labels: '{job="flapping", alertname="KithNoProvider"}', value: 1}
          - {labels: '{job="flapping", alertname="KithMemberMissing"}', value: 1}
          - {labels: '{job="flapping", alertname="KithCallsFail"}', value: 1}
          - {labels: '{job="flapping", alertname="KithFailure"}', value: 1}

  - name: the same, scraped every minute
    interval: 1m
    input_series:
      - {series: 'kith_service_no_provider{job="flapping", instance="a", kith_service="jobs"}', values: 1 1 0 1 1 0 1 1 0 1 1 0}
      - {series: 'kith_members_missing{job="flapping", instance="a"}', values: 1 1 0 1 1 0 1 1 0 1 1 0}
      - {series: 'kith_problems{job="flapping", instance="a", kind="calls", severity="warning"}', values: 1 1 stale 1 1 stale 1 1 stale 1 1 stale}
      - {series: 'kith_problems{job="flapping", instance="a", kind="port", severity="failure"}', values: 1 1 stale 1 1 stale 1 1 stale 1 1 stale}
      - {series: 'kith_service_no_provider{job="short", instance="a", kith_service="jobs"}', values: 1 1 0x9}
      - {series: 'kith_members_missing{job="short", instance="a"}', values: 1 1 0x9}
      - {series: 'kith_problems{job="short", instance="a", kind="calls", severity="warning"}', values: 1 1 stale _x9}
      - {series: 'kith_problems{job="short", instance="a", kind="port", severity="failure"}', values: 1 1 stale _x9}
      - {series: 'kith_service_no_provider{job="rare", instance="a", kith_service="jobs"}', values: 1 0x2 1 0x2 1 0x2}
      - {series: 'kith_members_missing{job="rare", instance="a"}', values: 1 0x2 1 0x2 1 0x2}
      - {series: 'kith_problems{job="rare", instance="a", kind="calls", severity="warning"}', values: 1 stale _x2 1 stale _x2 1 stale _x2}
      - {series: 'kith_problems{job="rare", instance="a", kind="port", severity="failure"}', values: 1 stale _x2 1 stale _x2 1 stale _x2}
    promql_expr_test:
      - expr: max by (job, alertname) (max_over_time(ALERTS{alertstate="firing"}[11m]))
        eval_time: 11m
        exp_samples:
          - {labels: '{job="flapping", alertname="KithNoProvider"}', value: 1}
          - {labels: '{job="flapping", alertname="KithMemberMissing"}', value: 1}
          - {labels: '{job="flapping", alertname="KithCallsFail"}', value: 1}
          - {labels: '{job="flapping", alertname="KithFailure"}', value: 1}

  - name: a warning that keeps returning, and one that lasts nine minutes
    interval: 1m
    input_series:
      - {series: 'kith_problems{job="flapping", instance="a", kind="capacity", severity="warning"}', values: 1x3 stale 1x3 stale 1x3 stale 1x3 stale 1x3 stale}
      - {series: 'kith_problems{job="short", instance="a", kind="capacity", severity="warning"}', values: 1x8 stale}
    promql_expr_test:
      - expr: max by (job, alertname) (max_over_time(ALERTS{alertstate="firing"}[24m]))
        eval_time: 24m
        exp_samples:
          - {labels: '{job="flapping", alertname="KithWarning"}', value: 1}
