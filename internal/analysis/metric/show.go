package metric

import (
	"math"
	"strconv"

	"brownout/internal/quantity"
)

// FormatValue formats a value. unit is one of the units of [run.Expectation].
func FormatValue(v float64, unit string) string {
	switch unit {
	case "ns":
		return quantity.Time(int64(min(v, math.MaxInt64-1023))) // The cap is the largest float64 that fits in an int64.
	case "bytes":
		return quantity.Bytes(v)
	case "bytes_per_s":
		return quantity.BytesPerSecond(v)
	}
	return quantity.ThreeDigits(v) + map[string]string{"%": " %", "x": "x", "per_s": "/s"}[unit]
}

func formatCount(n float64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return formatNumber(n) + " " + noun + "s"
}

func formatNumber(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// FormatOpCount formats a count of the metric's operations, such as "3 put operations of shard 1".
func (m Metric) FormatOpCount(n int64) string {
	return formatCount(float64(n), opPrefix(m.Op)+"operation") + m.shardSuffix()
}

func opPrefix(op string) string {
	if op == AllOps || op == "" {
		return ""
	}
	return op + " "
}
