package delaytrace

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/plan"
)

const twoStepRateTrace = "0s 10Mbit/s, 3s 500kbit/s"

var rateFileCases = []struct {
	text string
	o    Options
	want string // the expected trace, or a prefix of the expected error
}{
	{"time (s),bandwidth (Mbit/s)\n0,10\n3,0.5\n", Options{}, twoStepRateTrace},
	{"Link A\nMbps;time_ms\n10;1000\n0,5;4000\n", Options{}, twoStepRateTrace},
	{"time,rate\ns,kbit/s\n0,10000\n3,500\n", Options{}, twoStepRateTrace},
	{"0s 10 Mbit/s\n3s 500kbps\n", Options{}, twoStepRateTrace},
	{"0.0\t10\n3.0\t0.5\n", Options{Unit: "Mbit/s"}, twoStepRateTrace},
	{"ts,bytes_per_second\n1700000000000,1250000\n1700000003000,62500\n", Options{}, twoStepRateTrace},
	{
		"Time,rx,tx\n2024-05-17 23:59:59,1,1250\n2024-05-18 00:00:02,1,62.5",
		Options{Column: "tx", Unit: "kByte/s"},
		twoStepRateTrace,
	},
	{"0ms,1Mbit/s\n50ms,3Mbit/s\n100ms,0\n", Options{}, "0s 2Mbit/s, 100ms 0bit/s"},
	{"t,Mbps\n3,0.5\n0,10\n", Options{}, twoStepRateTrace},
	{"t Mbps\n0 10\n3 0,5\n", Options{}, twoStepRateTrace},
	{"t,Mbps\n0,10\n3,10\n3,0.5\n", Options{}, twoStepRateTrace},
	{"time,rate_kbit/s\n01.03.2024 10:00:00,10000\n01.03.2024 10:00:03,500\n", Options{}, twoStepRateTrace},
	{"10Mbit/s,0s,a\n500kbit/s,3s,b\n", Options{}, twoStepRateTrace},
	{iperf2Text, Options{}, twoStepRateTrace},
	{iperf2CSV, Options{}, twoStepRateTrace},
	{iperfEvents, Options{}, twoStepRateTrace},
	{iperfEvents[:len(iperfEvents)-9], Options{}, "f:5: iperf3's JSON is invalid"},
	{`{"start":{},"intervals":[],"end":{},"error":"refused"}`, Options{}, "f:1: iperf reports no interval"},
	{linuxPingOutput, Options{}, "f:1: the file has no rates"},
	{"1\n", Options{}, "0s 12Mbit/s"},
	{"0\n5\n5\n100\n300\n", Options{}, "0s 480kbit/s, 100ms 0bit/s, 200ms 120kbit/s"},
	{"t,Mbps\n45429.5,1\n45429.6,2\n", Options{}, `f:2: "45429.5" may be seconds or`},
	{"10\n1\n", Options{}, "f:2: the time is before"},
	{"0,10\n3,1\n", Options{}, `f:1: "10" has no unit`},
	{"t,Mbps\n0,10\n0,1\n", Options{}, "f:3: all rows have the same time"},
	{"t,Mbps\n0,10\n3,\n", Options{}, "f:3: the rate is missing"},
	{"t,Mbps\n0,-1\n", Options{}, `f:2: "-1" is negative`},
	{"t,Mbps\n0,1\n", Options{Unit: "kbit/s"}, `f:1: the header "Mbps" contradicts`},
	{"t,rx Mbps,tx Mbps\n0,1,2\n", Options{}, "f:1: the file has several columns"},
}

func readRates(text string, o Options) (plan.RateTrace, error) {
	r, err := Read("f", []byte(text), Rate, o)
	if err != nil {
		return nil, err
	}
	return r.Rates()
}

func TestReadRatesParsesBandwidthTablesAndRejectsInvalidRows(t *testing.T) {
	for _, tt := range rateFileCases {
		trace, err := readRates(tt.text, tt.o)
		if (err == nil && trace.String() != tt.want) || (err != nil && !strings.HasPrefix(err.Error(), tt.want)) {
			t.Errorf("%q: %v, %v; want %s", tt.text, trace, err, tt.want)
		}
	}
}

// FuzzReadRates checks that each trace that is read survives formatting and parsing, and that each of its
// steps is active again one period later.
func FuzzReadRates(f *testing.F) {
	for _, tt := range rateFileCases {
		f.Add(tt.text, tt.o.Unit)
	}
	f.Fuzz(func(t *testing.T, text, unit string) {
		trace, err := readRates(text, Options{Unit: unit})
		if err != nil {
			return
		}
		if again, err := plan.ParseRates(trace.String()); err != nil || !slices.Equal(again, trace) {
			t.Fatalf("%v is read back as %v, %v", trace, again, err)
		}
		_, period := trace.At(trace[len(trace)-1].At)
		for _, want := range trace {
			want.At += period
			if got, end := trace.At(want.At); got != want || end <= want.At {
				t.Fatalf("%v repeats %v as %v until %v", trace, want, got, end)
			}
		}
	})
}
