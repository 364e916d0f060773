package delaytrace

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const linuxPingOutput = `PING db (10.0.0.7) 56(84) bytes of data.
64 bytes from db (10.0.0.7): icmp_seq=1 ttl=64 time=1.5 ms
From 10.0.0.1 icmp_seq=2 Destination Host Unreachable
[1700000000.25] 64 bytes from db (10.0.0.7): icmp_seq=3 ttl=64 time=20 ms
64 bytes from db (10.0.0.7): icmp_seq=3 ttl=64 time=21 ms (DUP!)

--- db ping statistics ---
3 packets transmitted, 2 received, 33% packet loss, time 2003ms
rtt min/avg/max/mdev = 1.5/10.75/20/9.25 ms
`

const windowsPingOutput = "Ping wird ausgef\xfchrt f\xfcr 10.0.0.7 mit 32 Bytes Daten:\r\n" +
	"Antwort von 10.0.0.7: Bytes=32 Zeit=2ms TTL=64\r\nZeit\xfcberschreitung der Anforderung.\r\n" +
	"Antwort von 10.0.0.7: Bytes=32 Zeit=20ms TTL=64\r\n\r\n" +
	"Ca. Zeitangaben in Millisek.:\r\n    Minimum = 2ms, Maximum = 20ms, Mittelwert = 11ms\r\n"

var validDelayFiles = []struct {
	name, text string
	o          Options
	want       string // the expected delays; "" means 1.5ms and 20ms
}{
	{name: "one delay on each line", text: "1.5ms\n20ms\n"},
	{name: "comma-separated delays on one line", text: "1.5ms, 20ms"},
	{name: "space-separated delays on one line", text: "1.5 ms 20 ms"},
	{name: "trailing commas", text: "1.5ms,\n20ms,\n"},
	{name: "several lines", text: "1ms, 2ms\n3ms", o: Options{Column: "all"}, want: "[1ms 2ms 3ms]"},
	{name: "comments", text: "# fsync, 2 disks\n\n1.5ms # slow\n// more\n20ms\n"},
	{name: "other units", text: "1500 µs\r0.02 Seconds\r"},
	{name: "Go duration syntax", text: "0\n1m0.5s\n", want: "[0s 1m0.5s]"},
	{name: "bare numbers", text: "1.5\n2E+01\n", o: Options{Unit: "ms"}},
	{name: "three decimals", text: "1.500\n20.000\n", o: Options{Unit: "ms"}},
	{name: "unit in the header", text: "\ufefffsync latency (ms)\r\n1.5\r\n20\r\n"},
	{name: "UTF-16", text: "\xff\xfe1\x00.\x005\x00m\x00s\x00\n\x002\x000\x00m\x00s\x00"},
	{name: "named column", text: "time_s,latencyUs,host\n1,1500,a\n2,20000,b\n"},
	{name: "column selected by name", text: "p50_ms,p99_ms\n1,1.5\n2,20\n", o: Options{Column: "P99_ms"}},
	{name: "column selected by number", text: "1s,1.5ms\n2s,20ms\n", o: Options{Column: "2"}},
	{name: "unit in a column", text: "1500,us\n20,ms\n", o: Options{Unit: "s"}},
	{name: "row of units", text: "n,latency\n,ms\n1,1.5\n2,20\n"},
	{name: "columns aligned with spaces", text: "  seq   rtt (ms)\n    1   1.5\n    2   20\n"},
	{name: "tabs", text: "at\tdelay [ms]\t\n12:00:01\t1,5\t\n12:00:02\t20\t\n"},
	{name: "semicolons", text: "sep=;\nRun 7 of March;\n;\nZeit;Latenz (ms)\n1;1,5\n2;20\n;\n"},
	{name: "quoted commas", text: "n,delay_ms\n1,\"1,5\"\n2,20\n"},
	{name: "decimal comma below a header", text: "latency (ms)\n1,5\n20,0\n"},
	{name: "decimal comma", text: "1,500\n20,000\n", o: Options{Unit: "ms", Decimal: "comma"}},
	{name: "thousands", text: "lat_us\n\"1,500.0\"\n\"20,000\"\n"},
	{name: "points as thousands separators", text: "n;lat_us\n1;1.500\n2;20.000\n", o: Options{Decimal: "comma"}},
	{name: "job_clat.1.log", text: "1, 1500000, 1, 4096, 0\n3, 20000000, 0, 4096, 0\n"},
	{name: "job_lat.log", text: "1, 1500, 1, 4096\n3, 20000, 1, 4096\n", o: Options{Unit: "us"}},
	{name: "offsets_lat.1.log", text: "1, 1500000, 1, 4096, 8192, 0x4000\n3, 20000000, 1, 4096, 0, 0x4000\n"},
	{name: "ping", text: linuxPingOutput, want: "[1.5ms 1.5ms 20ms]"},
	{name: "ping on Windows", text: windowsPingOutput, want: "[2ms 2ms 20ms]"},
}

func readDelays(name, text string, o Options) (DelayTrace, error) {
	r, err := Read(name, []byte(text), Delay, o)
	if err != nil {
		return DelayTrace{}, err
	}
	return r.Delays()
}

func TestReadParsesDelaysFromListsTablesFioLogsAndPingOutput(t *testing.T) {
	for _, tt := range validDelayFiles {
		got, err := readDelays(tt.name, tt.text, tt.o)
		if tt.want == "" {
			tt.want = "[1.5ms 20ms]"
		}
		if err != nil || fmt.Sprint(got.Delays) != tt.want {
			t.Errorf("%s: %v, %v; want %s", tt.name, got.Delays, err, tt.want)
		}
	}
}

// Each error must name its line, and the options that the error's hint suggests must make the file readable.
func TestDelayFileErrorsGiveLineNumberAndWorkingHint(t *testing.T) {
	for _, tt := range []struct {
		name, text string
		o          Options
		line       int
		wantText   string
		remedy     Options
	}{
		{"f", "# nothing\n", Options{}, 1, "no delays", Options{}},
		{"f", "1s,2ms\n2s,3ms\n", Options{}, 1, "column: with one of 1 (1s), 2 (2ms)", Options{Column: "2"}},
		{"f", "1 2\n2 3\n", Options{}, 1, "several columns", Options{Column: "2", Unit: "ms"}},
		{"f", "# rtt\n12.3\n14.1\n", Options{}, 2, "unit: ms", Options{Unit: "ms"}},
		{"f", "5ms\n7\n", Options{}, 2, "has no unit", Options{Unit: "ms"}},
		{"f", "1,5ms\n2,7ms\n", Options{}, 1, "decimal: comma", Options{Decimal: "comma"}},
		{"f", "my disk\n1,5\n2,7\n", Options{Unit: "ms"}, 2, "column: 2", Options{Unit: "ms", Column: "2"}},
		{"f", "n;lat_us\n1;900\n2;1.234\n", Options{}, 3, "decimal: point", Options{Decimal: "point"}},
		{"f", "lat_us\n900\n\"1,234\"\n", Options{}, 3, "thousands", Options{Decimal: "point"}},
		{"f", "n;lat_ms\n1;1,5\n2;2.5\n", Options{}, 3, "one decimal mark", Options{}},
		{"f", "lat_min_ms,lat_max_ms\n1,2\n", Options{}, 1, "2 (lat_max_ms)", Options{Column: "lat_max_ms"}},
		{"f", "n,lat_ms\n1,2\n", Options{Column: "3"}, 1, "0 columns match", Options{Column: "2"}},
		{"f", "lat_ms\n1\n", Options{Unit: "us"}, 1, "contradicts", Options{}},
		{"f", "n,lat_ms\n1,2\n2,3,5\n", Options{}, 3, "has 3 columns", Options{}},
		{"f", "n,lat_ms\n1,2\n2,\n", Options{}, 3, "missing", Options{}},
		{"f", "lat_ms\n1\n#N/A\n", Options{}, 3, "is not a delay", Options{}},
		{"f", "5mss\n5ms\n", Options{}, 1, "is not a delay", Options{}},
		{"f", "5ms\ntimeout\n", Options{}, 2, "is not a delay", Options{}},
		{"f", "n,lat_ms\n1,2\nTotal,2\n", Options{}, 3, "summary", Options{}},
		{"f", "put: wait=1ms total=5ms\n", Options{}, 1, "is not a delay", Options{}},
		{"f", "5ms\n-1ms\n", Options{}, 2, "negative", Options{}},
		{"f", "lat (\xb5s)\n1500\n", Options{}, 1, "save the file as UTF-8", Options{Unit: "us"}},
		{"f", "5ms\n1500 \xb5s\n", Options{}, 2, "save the file as UTF-8", Options{}},
		{"f", "1\x00m\x00s\x00", Options{}, 1, "save the file as UTF-8", Options{}},
		{"f", "t (\xb5s),lat_ms\n0,1\n9,2\n", Options{}, 1, "save the file as UTF-8", Options{Interval: time.Second}},
		{"f", "t,lat_ms\n10:00,1\n10:05,2\n", Options{}, 2, "minutes and seconds", Options{Interval: time.Second}},
		{"f", "t,lat_ms\n1:59:59 CET,1\n3:00:00 CEST,2\n", Options{}, 3, "time zone", Options{Interval: time.Second}},
		{"f", "t,host,lat_ms\n0,a,1\n0,b,2\n1,a,1\n", Options{}, 3, "only one of them", Options{Interval: time.Second}},
		{
			"f", "t,lat_ms\n1/3/2024 23:59:59,1\n2/3/2024 0:00:00,2\n",
			Options{},
			3, "order of day and month",
			Options{Interval: time.Second},
		},
		{"f", "t,lat_ms\n0,1\n1,1\n2,1\n90000,1\n", Options{}, 5, "one for each 1s", Options{Interval: time.Second}},
		{
			"f", pingOutput("1 5 [1700000000]", "2 5 [1700000000]", "3 5 [1700000001]"),
			Options{},
			1, "too coarse",
			Options{Interval: time.Second},
		},
		{"f", "[  5] 0.00-1.00 sec 977 KBytes 8.00 Mbits/sec\n", Options{}, 1, "with net.rate", Options{}},
		{"f", "1e30s\n", Options{}, 1, "too large", Options{}},
		{"f", "Reply from 10.0.0.7: bytes=32 time<1ms TTL=64\n", Options{}, 1, "below 1ms", Options{}},
		{"job_bw.1.log", "500, 1843, 1, 4096, 0\n", Options{}, 1, "write_lat_log", Options{}},
		{"job.log", "5, 1843, 1, 4096, 0\n", Options{}, 1, "column: 2 and unit: ns", Options{Column: "2", Unit: "ns"}},
	} {
		got, err := readDelays(tt.name, tt.text, tt.o)
		e, ok := errors.AsType[*Error](err)
		if !ok || !strings.HasPrefix(e.Error(), fmt.Sprintf("%s:%d: ", tt.name, tt.line)) ||
			!strings.Contains(e.Msg+e.Hint, tt.wantText) {
			t.Errorf("%q: %v, %#v; want line %d and %q", tt.text, got.Delays, err, tt.line, tt.wantText)
		}
		if _, err := readDelays(tt.name, tt.text, tt.remedy); tt.remedy != (Options{}) && err != nil {
			t.Errorf("%q with %+v: %v", tt.text, tt.remedy, err)
		}
	}
}

// FuzzRead checks that an error names a line of the file, and that a parsed trace has no negative delay and parses the
// same when written as a plain list.
func FuzzRead(f *testing.F) {
	for _, tt := range validDelayFiles {
		f.Add(tt.name, tt.text, tt.o.Column, uint8(0))
	}
	for _, tt := range slices.Concat(timedTables, pingOutputs) {
		f.Add("f", tt.text, "", uint8(0))
	}
	f.Fuzz(func(t *testing.T, name, text, column string, pick uint8) {
		o := Options{[]string{"", "ms"}[pick%2], column, []string{"", "point", "comma"}[pick%3], 0}
		got, err := readDelays(name, text, o)
		if e, ok := errors.AsType[*Error](err); ok {
			if e.Line < 1 || e.Line > 1+strings.Count(text, "\n")+strings.Count(text, "\r") {
				t.Errorf("%q: %v", text, err)
			}
			return
		}
		if len(got.Delays) == 0 || slices.Min(got.Delays) < 0 {
			t.Fatalf("%q: %+v, %v", text, got, err)
		}
		if slices.Max(got.Delays) > time.Hour { // longer delays lose precision as floats
			return
		}
		plain := strings.ReplaceAll(strings.Trim(fmt.Sprint(got.Delays), "[]"), " ", "\n")
		if again, err := readDelays("plain", plain, Options{}); err != nil ||
			!slices.Equal(again.Delays, got.Delays) {
			t.Errorf("%q is %v, and as a list %v, %v", text, got.Delays, again.Delays, err)
		}
	})
}
