package history

import (
	"strconv"
	"strings"
)

// sizeMark separates a value's token from the size in bytes to which it is padded: v17s4096 is the token v17, padded to
// 4096 bytes. The size is part of the value, so a reader can check the padding without knowing when the value was
// written.
const sizeMark = 's'

// maxPaddedSize bounds the size in bytes that a token such as v17s4096 can specify. A damaged value must not cause a
// huge allocation.
const maxPaddedSize = 16 << 20

// WithSizeSuffix appends size to the token of a put or cas, so that v17 becomes v17s4096. It is for a value whose size
// differs from the load's default. Other tokens are returned unchanged.
func WithSizeSuffix(kind Kind, token string, size int) string {
	if (kind != Put && kind != CAS) || token == "" {
		return token
	}
	return token + string(sizeMark) + strconv.Itoa(size)
}

// ParseSizeSuffix returns the size that [WithSizeSuffix] appended to a token.
func ParseSizeSuffix(token string) (size int, ok bool) {
	i := strings.IndexByte(token, sizeMark)
	if i < 0 || !isToken(token[:i], "v") || !isToken(token[i:], string(sizeMark)) {
		return 0, false
	}
	size, err := strconv.Atoi(token[i+1:])
	return size, err == nil && size <= maxPaddedSize
}

func hasSizeSuffix(token string) bool {
	_, ok := ParseSizeSuffix(token)
	return ok
}
