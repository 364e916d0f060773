package quantity

import (
	"strconv"
	"strings"
	"unicode"
)

// IsZero reports whether text is zero in any unit, such as 0, 0ms or 0%.
func IsZero(text string) bool {
	v, err := strconv.ParseFloat(strings.TrimRightFunc(text, func(r rune) bool { return !unicode.IsDigit(r) }), 64)
	return err == nil && v == 0
}
