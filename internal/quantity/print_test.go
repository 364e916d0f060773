package quantity

import (
	"testing"
	"time"
)

func TestMeasuredValuesAreRoundedAndPrintedWithUnits(t *testing.T) {
	for _, tt := range []struct{ got, want string }{
		{Time(0), "0s"},
		{Time(950), "950ns"},
		{Time(22_100_000), "22.1ms"},
		{Time(9_000_000), "9ms"},
		{Time(2_068_000), "2.07ms"},
		{Time(999_400), "999µs"},
		{Time(999_700), "1ms"},
		{Time(-1_300_000_000), "-1.3s"},
		{Time(754e9), "754s"},
		{TimeOffset(8_003_400_000), "8.003s"},
		{TimeOffset(-500_000_000), "-0.5s"},
		{TimeOffset(6e9), "6s"},
		{ThreeDigits(0.0312), "0.0312"},
		{ThreeDigits(99.96), "100"},
		{ThreeDigits(103100), "103100"},
		{FormatParameter("add_ns", 20e6), "add 20ms"},
		{FormatParameter("add_ns", 20*time.Millisecond), "add 20ms"},
		{FormatParameter("max_bytes", 1536<<10), "max 1.5MiB"},
		{FormatParameter("rate_bits_per_s", 10e6), "rate 10Mbit/s"},
		{FormatParameter("rate_bytes_per_s", int64(1<<20)), "rate 1MiB/s"},
		{FormatParameter("percent", 30.17), "percent 30.2 %"},
		{FormatParameter("bytes", 64<<20), "size 64MiB"},
		{FormatParameter("bits_per_s", 9.5e6), "bandwidth 9.5Mbit/s"},
		{FormatParameter("bytes_per_s", 1<<20), "bandwidth 1MiB/s"},
		{FormatParameter("per_s", 49.5), "rate 49.5/s"},
		{FormatParameter("cycles_per_s", 3), "cycles 3/s"},
		{FormatParameter("op", "fsync"), "op fsync"},
		{FormatParameter("n", 61.0), "n 61"},
	} {
		if tt.got != tt.want {
			t.Errorf("got %q, want %q", tt.got, tt.want)
		}
	}
}
