<?xml version="1.0" encoding="UTF-8"?>
<testsuite name="brownout.slow-leader-disk" tests="7" failures="0" errors="0" skipped="0" time="28.000">
  <testcase classname="brownout.slow-leader-disk" name="expect: linearizable"></testcase>
  <testcase classname="brownout.slow-leader-disk" name="expect: p99(put) during disk.delay &lt; 3x baseline"></testcase>
  <testcase classname="brownout.slow-leader-disk" name="expect: time_to_recover(disk.delay) &lt; 5s"></testcase>
  <testcase classname="brownout.slow-leader-disk" name="history: linearizable"></testcase>
  <testcase classname="brownout.slow-leader-disk" name="history: no acknowledged write is lost"></testcase>
  <testcase classname="brownout.slow-leader-disk" name="fault: f1 disk.delay"></testcase>
  <testcase classname="brownout.slow-leader-disk" name="verdict"></testcase>
</testsuite>
