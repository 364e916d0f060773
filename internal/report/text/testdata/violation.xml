<?xml version="1.0" encoding="UTF-8"?>
<testsuite name="brownout.slow-leader-disk" tests="7" failures="4" errors="0" skipped="0" time="28.000">
  <testcase classname="brownout.slow-leader-disk" name="expect: linearizable">
    <failure message="" type="fail">slow-leader-disk.yaml:20</failure>
  </testcase>
  <testcase classname="brownout.slow-leader-disk" name="expect: p99(put) during disk.delay &lt; 3x baseline"></testcase>
  <testcase classname="brownout.slow-leader-disk" name="expect: time_to_recover(disk.delay) &lt; 5s"></testcase>
  <testcase classname="brownout.slow-leader-disk" name="history: linearizable">
    <failure message="2 of 128 keys are not linearizable, 9 conflicts" type="illegal">2 of 128 keys are not linearizable, 9 conflicts&#xA;stale read: k7: client 3&#39;s get (op 23, n2, 1.204000 to 1.206000 s) found &#34;v&lt;17&gt;|&#34; at least 14ms after …&#xA;stale read: k7: client 3&#39;s get (op 23, n2, 1.204000 to 1.206000 s) found &#34;v&lt;17&gt;|&#34; at least 14ms after …&#xA;stale read: k7: client 3&#39;s get (op 23, n2, 1.204000 to 1.206000 s) found &#34;v&lt;17&gt;|&#34; at least 14ms after …&#xA;stale read: k7: client 3&#39;s get (op 23, n2, 1.204000 to 1.206000 s) found &#34;v&lt;17&gt;|&#34; at least 14ms after …&#xA;stale read: k7: client 3&#39;s get (op 23, n2, 1.204000 to 1.206000 s) found &#34;v&lt;17&gt;|&#34; at least 14ms after …&#xA;stale read: k7: client 3&#39;s get (op 23, n2, 1.204000 to 1.206000 s) found &#34;v&lt;17&gt;|&#34; at least 14ms after …&#xA;stale read: k7: client 3&#39;s get (op 23, n2, 1.204000 to 1.206000 s) found &#34;v&lt;17&gt;|&#34; at least 14ms after …</failure>
  </testcase>
  <testcase classname="brownout.slow-leader-disk" name="history: no acknowledged write is lost">
    <failure message="" type="lost">k7: &#34;v18&#34; was acknowledged, but …</failure>
  </testcase>
  <testcase classname="brownout.slow-leader-disk" name="fault: f1 disk.delay"></testcase>
  <testcase classname="brownout.slow-leader-disk" name="verdict">
    <failure message="not linearizable: stale read: k7: …" type="violation">not linearizable: stale read: k7: …</failure>
  </testcase>
</testsuite>
