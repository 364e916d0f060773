<?xml version="1.0" encoding="UTF-8"?>
<testsuite name="brownout." tests="3" failures="0" errors="1" skipped="2" time="0.000">
  <testcase classname="brownout." name="history: linearizable">
    <skipped message="not checked: the history is empty"></skipped>
  </testcase>
  <testcase classname="brownout." name="history: no acknowledged write is lost">
    <skipped message="not checked: no write was acknowledged"></skipped>
  </testcase>
  <testcase classname="brownout." name="verdict">
    <error message="nothing observed: the history is empty" type="inconclusive">nothing observed: the history is empty&#xA;not checked: linearizability, durability</error>
  </testcase>
  <system-out>not checked: linearizability, durability</system-out>
</testsuite>
