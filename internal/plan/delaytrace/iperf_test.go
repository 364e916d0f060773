package delaytrace

import (
	"math"
	"os"
	"strings"
	"testing"
	"time"
)

const iperf2Text = `[  3] local 192.0.2.1 port 40000 connected with 192.0.2.2 port 5001
[ ID] Interval       Transfer     Bandwidth
[  3]  0.0- 3.0 sec  3.58 MBytes  10.0 Mbits/sec
[  3]  3.0- 6.0 sec   183 KBytes   500 Kbits/sec
[  3]  6.0- 6.1 sec  1.00 KBytes  80.0 Kbits/sec
[  3]  0.0- 6.1 sec  3.76 MBytes  5.17 Mbits/sec
`

const iperf2CSV = `20240301100003,192.0.2.1,40000,192.0.2.2,5001,3,0.0-3.0,3750000,10000000
20240301100006,192.0.2.1,40000,192.0.2.2,5001,3,3.0-6.0,187500,500000
20240301100006,192.0.2.1,40000,192.0.2.2,5001,3,0.0-6.0,3937500,5250000
`

const iperfEvents = `{"event":"start","data":{"version":"iperf 3.17"}}
{"event":"interval","data":{"sum":{"start":0,"end":3.0001,"bits_per_second":7,"omitted":true}}}
{"event":"interval","data":{"sum":{"start":3.0001,"end":3.0001,"bits_per_second":1e7}}}
{"event":"interval","data":{"sum":{"start":3.0001,"end":6.0002,"bits_per_second":5e5}}}
{"event":"end","data":{"sum_sent":{"start":0,"end":6.0002,"bits_per_second":5.25e6}}}
`

// The files are the output of iperf3 -b 8M -t 2 -i 0.5, with the options in their names.
func TestIperfOutputGivesOneRateForEachInterval(t *testing.T) {
	for name, bits := range map[string]float64{
		"reverse_udp_parallel.txt": 16e6, "omit_timestamps.txt": 8e6, "omit.json": 8e6,
		"kbytes_server_output.txt": 8e6, "bidir.txt": 8e6,
	} {
		text, err := os.ReadFile("testdata/iperf3_" + name)
		if err != nil {
			t.Fatal(err)
		}

		trace, err := readRates(string(text), Options{})
		if isBidirectional := strings.HasPrefix(name, "bidir"); isBidirectional != (err != nil) {
			t.Fatalf("%s: %v", name, err)
		} else if isBidirectional {
			trace, err = readRates(string(text), Options{Column: "rx"})
		}

		if len(trace) != 4 {
			t.Errorf("%s: %v, %v; want 4 rates", name, trace, err)
		}
		for i, step := range trace {
			if step.At != time.Duration(i)*500*time.Millisecond || math.Abs(float64(step.BitsPerSec)/bits-1) > 0.01 {
				t.Errorf("%s: step %d is %+v", name, i, step)
			}
		}
	}
}
