<?xml version="1.0" encoding="UTF-8"?>
<testsuite name="brownout.slow-leader-disk" tests="7" failures="2" errors="0" skipped="0" time="28.000">
  <testcase classname="brownout.slow-leader-disk" name="expect: linearizable"></testcase>
  <testcase classname="brownout.slow-leader-disk" name="expect: p99(put) during disk.delay &lt; 3x baseline">
    <failure message="baseline 1.94ms, during disk.delay 22.1ms" type="fail">baseline 1.94ms, during disk.delay 22.1ms&#xA;11.4x (limit 3x)&#xA;slow-leader-disk.yaml:21</failure>
  </testcase>
  <testcase classname="brownout.slow-leader-disk" name="expect: time_to_recover(disk.delay) &lt; 5s"></testcase>
  <testcase classname="brownout.slow-leader-disk" name="history: linearizable"></testcase>
  <testcase classname="brownout.slow-leader-disk" name="history: no acknowledged write is lost"></testcase>
  <testcase classname="brownout.slow-leader-disk" name="fault: f1 disk.delay"></testcase>
  <testcase classname="brownout.slow-leader-disk" name="verdict">
    <failure message="p99(put) during disk.delay &lt; 3x baseline: 11.4x" type="fail">p99(put) during disk.delay &lt; 3x baseline: 11.4x</failure>
  </testcase>
</testsuite>
