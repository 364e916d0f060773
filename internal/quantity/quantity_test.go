package quantity

import (
	"math"
	"strings"
	"testing"
	"testing/quick"
	"time"
)

func TestParseDuration(t *testing.T) {
	for _, tt := range []struct {
		in, prints string
		want       time.Duration
		err        string
	}{
		{in: "20ms", want: 20 * time.Millisecond, prints: "20ms"},
		{in: "20 ms", want: 20 * time.Millisecond, prints: "20ms"},
		{in: "1m30s", want: 90 * time.Second, prints: "1m30s"},
		{in: "1h", want: time.Hour, prints: "1h"},
		{in: "60m", want: time.Hour, prints: "1h"},
		{in: "200us", want: 200 * time.Microsecond, prints: "200us"},
		{in: "200µs", want: 200 * time.Microsecond, prints: "200us"},
		{in: "200μs", want: 200 * time.Microsecond, prints: "200us"},
		{in: "1.5s", want: 1500 * time.Millisecond, prints: "1.5s"},
		{in: "0.5us", want: 500, prints: "500ns"},
		{in: "1m0.25s", want: 60250 * time.Millisecond, prints: "1m0.25s"},
		{in: "0s", want: 0, prints: "0s"},
		{in: "20", err: "20 has no unit; write 20ms"},
		{in: "0", prints: "0s"},
		{in: "1 MIN 30 secs", want: 90 * time.Second, prints: "1m30s"},
		{in: "2\u00a0s", want: 2 * time.Second, prints: "2s"},
		{in: "0,5s", want: time.Second / 2, prints: "500ms"},
		{in: "1d", want: 24 * time.Hour, prints: "24h"},
		{in: "1,500s", err: "write 1500s or 1.5s"},
		{in: "1M", err: "ambiguous"},
		{in: "1s0", err: "no unit"},
		{in: "-5ms", err: "-5ms is negative"},
		{in: "", err: "is not a duration; write it as 20ms"},
		{in: "ms", err: "is not a duration; write it as 20ms"},
		{in: "20mss", err: `unknown unit "mss"`},
		{in: "20 minutes", want: 20 * time.Minute, prints: "20m"},
		{in: "1s1h", err: "after a smaller unit"},
		{in: "1s1s", err: "after a smaller unit"},
		{in: "1m30", err: "1m30 has no unit; write 1m30s"},
		{in: "0.5ns", err: "below the resolution of a duration"},
		{in: "1e3ms", want: time.Second, prints: "1s"},
		{in: ".5s", want: time.Second / 2, prints: "500ms"},
		{in: "5.s", want: 5 * time.Second, prints: "5s"},
		{in: "1.2.3s", err: "is not a duration"},
		{in: "3000000h", err: "too large for a duration"},
		{in: "2562047h47m16.9s", err: "too large for a duration"},
		{in: strings.Repeat("1", 500) + "s", err: "501 characters"},
	} {
		got, err := ParseDuration(tt.in)
		switch {
		case tt.err != "":
			if err == nil || !strings.Contains(err.Error(), tt.err) {
				t.Errorf("ParseDuration(%q) = %v, %v; want error %q", tt.in, got, err, tt.err)
			}
		case err != nil || got != tt.want || Duration(got) != tt.prints:
			t.Errorf("ParseDuration(%q) = %v (prints %s), %v; want %v (%s)", tt.in, got, Duration(got), err,
				tt.want, tt.prints)
		}
	}
}

func TestDurationFormatAndParseRoundTrip(t *testing.T) {
	if err := quick.Check(func(v int64, shift uint8) bool {
		d := time.Duration(v & math.MaxInt64 >> (shift % 63))
		got, err := ParseDuration(Duration(d))
		return err == nil && got == d
	}, nil); err != nil {
		t.Error(err)
	}
}

// roundTrips pairs each parser with its formatter. Parsing and formatting an already formatted value must not change
// it.
var roundTrips = []struct {
	name  string
	again func(string) (string, error)
}{
	{"duration", roundTrip(ParseDuration, Duration)},
	{"spread", roundTrip(ParseSpread, Spread.String)},
	{"size", roundTrip(ParseSize, Size)},
	{"count", roundTrip(ParseCount, Count)},
	{"bit rate", roundTrip(ParseBitRate, BitRate)},
	{"byte rate", roundTrip(ParseByteRate, ByteRate)},
	{"percent", roundTrip(ParsePercent, Percent)},
	{"rate", roundTrip(ParseRate, Rate.String)},
	{"ratio", roundTrip(ParseRatio, Ratio.String)},
}

func roundTrip[T comparable](parse func(string) (T, error), print func(T) string) func(string) (string, error) {
	return func(s string) (string, error) {
		v, err := parse(s)
		if err != nil {
			return "", err
		}
		printed := print(v)
		again, err := parse(printed)
		if err != nil || again != v {
			panic("law broken: " + s + " prints as " + printed)
		}
		return printed, nil
	}
}

func TestParseAndFormatEachQuantityType(t *testing.T) {
	for _, tt := range []struct{ law, in, prints, err string }{
		{"size", "256B", "256B", ""},
		{"size", "64KiB", "64KiB", ""},
		{"size", "65536 B", "64KiB", ""},
		{"size", "1.5MiB", "1536KiB", ""},
		{"size", "64kB", "64000B", ""},
		{"size", "0B", "0B", ""},
		{"size", "256", "", "256 has no unit; write 256B"},
		{"size", "64KB", "64000B", ""},
		{"size", "512Mi", "512MiB", ""},
		{"size", "1G", "1000000000B", ""},
		{"size", "2 kib", "2KiB", ""},
		{"size", "1,000,000 bytes", "1000000B", ""},
		{"size", "8bit", "", "not a size in bytes"},
		{"size", "1MB/s", "", "not a size in bytes"},
		{"size", "1XB", "", `unknown unit "XB"`},
		{"size", "0.3B", "", "below the resolution"},
		{"size", "99999999TiB", "", "too large"},
		{"count", "10k", "10k", ""},
		{"count", "1500", "1500", ""},
		{"count", "1M", "1M", ""},
		{"count", "0", "0", ""},
		{"count", "1.5", "", "below the resolution"},
		{"count", "ten", "", "is not a count"},
		{"count", "10kB", "", "is not a count"},
		{"bit rate", "10Mbit/s", "10Mbit/s", ""},
		{"bit rate", "1Gbit/s", "1Gbit/s", ""},
		{"bit rate", "8000bit/s", "8kbit/s", ""},
		{"bit rate", "10Mbps", "10Mbit/s", ""},
		{"bit rate", "100mbit", "100Mbit/s", ""},
		{"bit rate", "100 Mb/sec", "100Mbit/s", ""},
		{"bit rate", "100MBPS", "", "write 100Mbit/s or 100MB/s"},
		{"byte rate", "10mb/s", "10000000B/s", ""},
		{"byte rate", "10Mbps", "", "write 10MB/s or 10Mbit/s"},
		{"percent", "0.07", "", "write 7% or 0.07%"},
		{"rate", "300 ops/sec", "300/s", ""},
		{"rate", "300 QPS", "300/s", ""},
		{"rate", "300 requests per second", "300/s", ""},
		{"rate", "120rpm", "2/s", ""},
		{"rate", "300ms", "", "is not a rate"},
		{"ratio", "2 × Baseline", "2x baseline", ""},
		{"bit rate", "10", "", "10 has no unit; write 10Mbit/s"},
		{"byte rate", "1MiB/s", "1MiB/s", ""},
		{"byte rate", "10 MiB/s", "10MiB/s", ""},
		{"percent", "30%", "30%", ""},
		{"percent", "0.5%", "0.5%", ""},
		{"percent", "30", "", "30 has no unit; write 30%"},
		{"percent", "-1%", "", "negative"},
		{"percent", "30%%", "", "is not a percentage"},
		{"rate", "2000/s", "2000/s", ""},
		{"rate", "2k/s", "2000/s", ""},
		{"rate", "0.5/s", "0.5/s", ""},
		{"rate", "50% of max", "50% of max", ""},
		{"rate", "2000", "", "2000 has no unit; write 2000/s"},
		{"rate", "50%", "", "50% has no reference; write 50% of max"},
		{"rate", "0% of max", "", "sends no requests"},
		{"rate", "fast", "", "is not a rate"},
		{"ratio", "3x baseline", "3x baseline", ""},
		{"ratio", "3x the baseline", "3x baseline", ""},
		{"ratio", "80% of baseline", "80% of baseline", ""},
		{"ratio", "80% of the baseline", "80% of baseline", ""},
		{"ratio", "3 baseline", "", "is not a ratio"},
		{"ratio", "3x", "", "is not a ratio"},
		{"spread", "5ms ± 1ms", "5ms ± 1ms", ""},
		{"spread", "5ms +- 1ms", "5ms ± 1ms", ""},
		{"spread", "5ms±1ms", "5ms ± 1ms", ""},
		{"spread", "5ms", "5ms", ""},
		{"spread", "5ms ± 1", "", "1 has no unit"},
		{"spread", "± 1ms", "", "is not a duration"},
	} {
		for _, l := range roundTrips {
			if l.name != tt.law {
				continue
			}
			got, err := l.again(tt.in)
			if (tt.err == "" && (err != nil || got != tt.prints)) ||
				(tt.err != "" && (err == nil || !strings.Contains(err.Error(), tt.err))) {
				t.Errorf("%s %q prints as %q, %v; want %q, %q", tt.law, tt.in, got, err, tt.prints, tt.err)
			}
		}
	}
}

func TestValueIsConvertedOnlyIfItsUnitIsUnambiguous(t *testing.T) {
	for _, tt := range []struct {
		respell  func(string) string
		in, want string
	}{
		{AsCPUPercent, "500m", "50%"},
		{AsCPUPercent, "2 vCPUs", "200%"},
		{AsCPUPercent, "500ms", "500ms"},
		{AsBitRate, "10MB/s", "80Mbit/s"},
		{AsBitRate, "100mb/s", "100mb/s"},
		{AsBitRate, "100MB/S", "100MB/S"},
		{AsByteRate, "8bit/s", "1B/s"},
		{AsByteRate, "10Mb/s", "10Mb/s"},
		{AsByteRate, "10mib/s", "10MiB/s"},
		{AsSize, "512m", "512MB"},
		{AsSize, "512", "512"},
	} {
		if got := tt.respell(tt.in); got != tt.want {
			t.Errorf("%s becomes %s, want %s", tt.in, got, tt.want)
		}
	}
}

// FuzzLaws checks that every value that a parser accepts is formatted as text that parses to the same value, and that
// formatting it again gives the same text.
func FuzzLaws(f *testing.F) {
	for _, s := range []string{
		"20ms", "1m30s", "5ms ± 1ms", "64KiB", "10k", "10Mbit/s", "1MiB/s", "0.5%", "50% of max",
		"3x baseline", "80% of baseline", "0.000000001s", "1,5e3 kbps", "1_000 req/min", ".5 Secs",
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		for _, l := range roundTrips {
			printed, err := l.again(s)
			if err != nil {
				continue
			}
			if again, err := l.again(printed); err != nil || again != printed {
				t.Errorf("%s %q prints as %q, that as %q, %v", l.name, s, printed, again, err)
			}
		}
	})
}
