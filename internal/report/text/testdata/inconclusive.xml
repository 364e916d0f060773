<?xml version="1.0" encoding="UTF-8"?>
<testsuite name="brownout.slow-leader-disk" tests="7" failures="0" errors="4" skipped="0" time="28.000">
  <testcase classname="brownout.slow-leader-disk" name="expect: linearizable"></testcase>
  <testcase classname="brownout.slow-leader-disk" name="expect: p99(put) during disk.delay &lt; 3x baseline">
    <error message="11.4x; but testbed starved" type="inconclusive">11.4x; but testbed starved&#xA;1.07x (limit 3x)&#xA;slow-leader-disk.yaml:21</error>
  </testcase>
  <testcase classname="brownout.slow-leader-disk" name="expect: time_to_recover(disk.delay) &lt; 5s"></testcase>
  <testcase classname="brownout.slow-leader-disk" name="history: linearizable"></testcase>
  <testcase classname="brownout.slow-leader-disk" name="history: no acknowledged write is lost">
    <error message="no final read of 1 keys with acknowledged writes: [k4]" type="unknown">no final read of 1 keys with acknowledged writes: [k4]</error>
  </testcase>
  <testcase classname="brownout.slow-leader-disk" name="fault: f1 disk.delay">
    <error message="at 13s for 15s: not measured: the meter saw no fsync" type="dose">at 13s for 15s: not measured: the meter saw no fsync&#xA;not measured, not healed; latency recovery time: 1.3s&#xA;the meter saw no fsync&#xA;requested add 20ms, op fsync&#xA;measured n 487, p50 20.1ms; provider fuse&#xA;role moved: n4 became leader at 20.1s</error>
  </testcase>
  <testcase classname="brownout.slow-leader-disk" name="verdict">
    <error message="testbed starved: 300 of 2000 due operations were never sent (limit 0.1 %)" type="inconclusive">testbed starved: 300 of 2000 due operations were never sent (limit 0.1 %)</error>
  </testcase>
</testsuite>
