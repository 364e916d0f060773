package quantity

import (
	"fmt"
	"math"
	"strings"
)

// In each list, the first unit is the base unit. Formatting uses the largest unit that divides the value.
var (
	sizeUnits     = []unit{{"B", 1}, {"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}, {"TiB", 1 << 40}}
	bitRateUnits  = []unit{{"bit/s", 1}, {"kbit/s", 1e3}, {"Mbit/s", 1e6}, {"Gbit/s", 1e9}, {"Tbit/s", 1e12}}
	byteRateUnits = []unit{{"B/s", 1}, {"KiB/s", 1 << 10}, {"MiB/s", 1 << 20}, {"GiB/s", 1 << 30}}
)

// unitPrefixes maps a lower-case unit prefix to its size. As in SI and Kubernetes, a prefix is binary if it ends in i,
// and decimal otherwise.
var unitPrefixes = map[string]unit{
	"": {"", 1}, "k": {"k", 1e3}, "m": {"M", 1e6}, "g": {"G", 1e9}, "t": {"T", 1e12},
	"ki": {"Ki", 1 << 10}, "mi": {"Mi", 1 << 20}, "gi": {"Gi", 1 << 30}, "ti": {"Ti", 1 << 40},
}

// dataUnitPattern matches a unit that consists of a prefix, bits or bytes, and "per second". Each part is optional.
var dataUnitPattern = lazyRegexp(`^(?i)([kmgt]i?)?(bits?|bytes?|b)?\s*(ps|/\s*s(?:ec(?:ond)?)?)?$`)

// A dataAmount is a parsed amount or rate of bits or bytes.
type dataAmount struct {
	num      string
	prefix   unit
	base     string // the base unit as written: "", "b", "B", or a word such as "bytes"
	unitText string // the whole unit as written
	isRate   bool
}

// parseData splits s into a number and a unit of bits or bytes. what names the quantity in errors, and example is a
// valid value to suggest.
func parseData(s, what, example string) (dataAmount, error) {
	num, name, err := splitNumber(s, what, example)
	if err != nil {
		return dataAmount{}, err
	}
	m := dataUnitPattern().FindStringSubmatch(name)
	if m == nil || unitPrefixes[strings.ToLower(m[1])].size == 0 {
		return dataAmount{}, fmt.Errorf("%q is not a %s: unknown unit %q; write it as %s", s, what, name, example)
	}
	return dataAmount{num, unitPrefixes[strings.ToLower(m[1])], m[2], name, m[3] != ""}, nil
}

// hasBaseWord reports whether the base unit is spelled out as word, which is "bit" or "byte".
func (d dataAmount) hasBaseWord(word string) bool {
	return strings.HasPrefix(strings.ToLower(d.base), word)
}

// withBase formats the amount with its number and prefix, followed by the given base unit.
func (d dataAmount) withBase(base string) string { return d.num + d.prefix.name + base }

func (d dataAmount) inBaseUnits(what string) (int64, error) {
	return toBaseUnits(d.num, unit{d.unitText, d.prefix.size}, what)
}

// ParseSize parses a number of bytes: "256B", "64KiB", "512Mi", or decimal "64kB", "1KB", "1G".
func ParseSize(s string) (int64, error) {
	d, err := parseData(s, "size", "256B, 64KiB or 1MB")
	switch {
	case err != nil:
		return 0, err
	case d.unitText == "" && !isZero(d.num):
		return 0, newUnitError(d.num, "B", "KiB", "MiB", "GiB")
	case d.isRate || d.hasBaseWord("bit"):
		return 0, fmt.Errorf("%q is not a size in bytes; write it as 256B, 64KiB or 1MB", s)
	}
	return d.inBaseUnits("size")
}

// Size formats a number of bytes in a form that [ParseSize] accepts.
func Size(v int64) string { return formatExact(v, sizeUnits) }

// ParseBitRate parses bits per second: "10Mbit/s", "1Gbps", "100mbit", "100Mb/s".
func ParseBitRate(s string) (int64, error) {
	d, err := parseData(s, "bit rate", "10Mbit/s")
	switch {
	case err != nil || (d.unitText == "" && isZero(d.num)):
		return 0, err
	case d.unitText == "":
		return 0, newUnitError(d.num, "Mbit/s", "kbit/s", "Gbit/s")
	case d.hasBaseWord("bit") || (d.base == "b" && d.isRate):
		return d.inBaseUnits("bit rate")
	}
	return 0, newAmbiguousError(s, d.withBase("bit/s"), d.withBase("B/s"))
}

// BitRate formats bits per second in a form that [ParseBitRate] accepts.
func BitRate(v int64) string { return formatExact(v, bitRateUnits) }

// ParseByteRate parses bytes per second: "1MiB/s", "10MB/s", "10mb/s". Mb/s, in mixed case, is ambiguous.
func ParseByteRate(s string) (int64, error) {
	d, err := parseData(s, "byte rate", "1MiB/s")
	switch {
	case err != nil || (d.unitText == "" && isZero(d.num)):
		return 0, err
	case d.unitText == "":
		return 0, newUnitError(d.num, "MiB/s", "KiB/s", "B/s")
	case d.isRate && (d.hasBaseWord("byte") || d.base == "B" ||
		(d.base == "b" && d.unitText == strings.ToLower(d.unitText))):
		return d.inBaseUnits("byte rate")
	}
	return 0, newAmbiguousError(s, d.withBase("B/s"), d.withBase("bit/s"))
}

// ByteRate formats bytes per second in a form that [ParseByteRate] accepts.
func ByteRate(v int64) string { return formatExact(v, byteRateUnits) }

// AsBitRate converts a rate that is clearly in bytes, such as 10MB/s, to bits. It returns any other text unchanged.
func AsBitRate(s string) string {
	d, _ := parseData(s, "", "")
	clearlyBytes := d.hasBaseWord("byte") ||
		(d.base == "B" && (d.unitText != strings.ToUpper(d.unitText) || len(d.prefix.name) == 2))
	if v, err := ParseByteRate(s); err == nil && clearlyBytes && v <= math.MaxInt64/8 {
		return BitRate(8 * v)
	}
	return s
}

// AsByteRate converts a rate such as 8Mbit/s or 10mb/s to an unambiguous rate in bytes. It returns any other text
// unchanged.
func AsByteRate(s string) string {
	d, _ := parseData(s, "", "")
	if v, err := ParseBitRate(s); err == nil && d.hasBaseWord("bit") && v%8 == 0 {
		return ByteRate(v / 8)
	}
	if _, err := ParseByteRate(s); err == nil && d.base == "b" {
		return d.withBase("B/s")
	}
	return s
}

// AsSize rewrites a size without a B, such as 512m, so that it cannot be mistaken for a count or a duration. It returns
// any other text unchanged.
func AsSize(s string) string {
	if d, err := parseData(s, "", ""); err == nil && d.unitText != "" && d.base == "" && !d.isRate {
		return d.withBase("B")
	}
	return s
}
