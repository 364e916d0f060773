package history

import (
	"fmt"
	"hash/crc32"
	"math"
	"strings"

	"brownout/internal/escape/secret"
)

// fillerChar ends the token (such as v17) in a padded value, and makes up the compressible part of the padding. No
// token contains it.
const fillerChar = '~'

// paddingAlphabet holds the characters of random padding. None needs escaping in URLs, JSON, SQL or shells. Each
// carries 6 bits, so an entropy coder shrinks random padding to 3/4, and LZ4 and Snappy do not shrink it at all.
const paddingAlphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

// maxAppendedBytes bounds the padded size of one appended element. Appends grow a value, so padding each element to the
// full size would test the network, not the store.
const maxAppendedBytes = 16

// maxDamagedBytes bounds the part of a corrupt value that a history records.
const maxDamagedBytes = 1024

// A Padding converts between the short tokens that a history records, such as v17, and the padded values that are sent
// to the store.
//
// The traces of stored runs identify a value by the hash of its padded form, so the bytes of a padding must never
// change.
type Padding struct {
	Size int // the size of a padded value, in bytes
	// Compression is the ratio by which padding compresses: 1/Compression of the padding is random, and the rest is a
	// repeated character. 0 means no random part, as in plans that do not have the setting.
	Compression float64
}

// Pad returns token padded to p.Size bytes, or token itself if it is longer. The random part of the padding is a
// function of the token.
func (p Padding) Pad(token string) string {
	if size, ok := ParseSizeSuffix(token); ok {
		p.Size = size
	}
	if len(token) >= p.Size {
		return token
	}
	var b strings.Builder
	b.Grow(p.Size)
	b.WriteString(token)
	b.WriteByte(fillerChar)
	if p.Compression >= 1 {
		writeRandomPadding(&b, token, int(math.Ceil(float64(p.Size-b.Len())/p.Compression)))
	}
	b.WriteString(strings.Repeat(string(fillerChar), p.Size-b.Len()))
	return b.String()
}

// PadForKind returns the padded value that is sent to the store for the token of an operation of the given kind.
func (p Padding) PadForKind(kind Kind, token string) string {
	if kind == Append {
		p.Size = min(p.Size, maxAppendedBytes)
	}
	return p.Pad(token)
}

// Strip strips the padding from a value that was read from the store, and returns its tokens. The value may be a base
// value followed by appended elements. Strip is the inverse of [Padding.PadForKind]. A value that does not match its
// own padding exactly is corrupt: its start is returned, with a prefix if it could be mistaken for a token.
func (p Padding) Strip(raw string) string {
	base := raw
	rest := ""
	if i := strings.IndexByte(raw, '+'); i >= 0 {
		base = raw[:i]
		rest = raw[i:]
	}
	short, _, _ := strings.Cut(base, string(fillerChar))
	if raw == "" || (base != "" && ((!isToken(short, "vx") && !hasSizeSuffix(short)) || p.Pad(short) != base)) {
		return markDamaged(raw)
	}
	if rest == "" {
		return short
	}
	var b strings.Builder
	b.WriteString(short)
	for rest != "" {
		element := rest
		if i := strings.IndexByte(rest[1:], '+'); i >= 0 {
			element = rest[:i+1]
		}
		rest = rest[len(element):]
		token, _, _ := strings.Cut(element, string(fillerChar))
		if !isToken(token[1:], "a") || p.PadForKind(Append, token) != element {
			return markDamaged(raw)
		}
		b.WriteString(token)
	}
	return b.String()
}

// StripPayload applies [Padding.Strip] to the string of each field of a payload whose name ends in "value".
func (p Padding) StripPayload(d Data) Data {
	const field = `value":"`
	rest := string(d)
	if !strings.Contains(rest, field) {
		return d
	}
	var b strings.Builder
	for {
		before, after, found := strings.Cut(rest, field)
		b.WriteString(before)
		if !found {
			return Data(b.String())
		}
		// A padded value contains no escapes, so a value with an escape is damaged. Passing only the text before the
		// escape to Strip is enough to have the value treated as damaged.
		end := max(strings.IndexAny(after, `"\`), 0)
		b.WriteString(field)
		b.WriteString(p.Strip(after[:end]))
		rest = after[end:]
	}
}

// writeRandomPadding writes n symbols from a SplitMix64 stream, seeded with the token's FNV-1a hash.
func writeRandomPadding(b *strings.Builder, token string, n int) {
	state := uint64(14695981039346656037)
	for _, c := range []byte(token) {
		state = (state ^ uint64(c)) * 1099511628211
	}
	const perDraw = 10 // a 64-bit number yields ten 6-bit symbols
	var chunk [16 * perDraw]byte
	for ; n > 0; n -= len(chunk) {
		part := min(n, len(chunk))
		for at := 0; at < part; at += perDraw {
			state += 0x9e3779b97f4a7c15
			x := (state ^ state>>30) * 0xbf58476d1ce4e5b9
			x = (x ^ x>>27) * 0x94d049bb133111eb
			x ^= x >> 31
			for i := range perDraw {
				chunk[at+i] = paddingAlphabet[x&63]
				x >>= 6
			}
		}
		b.Write(chunk[:part])
	}
}

// markDamaged returns a corrupt value in a form that cannot be mistaken for an intact token such as v17. It masks the
// secrets, since such a value may be an error message that quotes the request.
func markDamaged(raw string) string {
	raw = secret.Mask(raw)
	if len(raw) > maxDamagedBytes {
		start := strings.ToValidUTF8(raw[:maxDamagedBytes], "?")
		raw = fmt.Sprintf("%s… (%d bytes, CRC %08x)", start, len(raw), crc32.ChecksumIEEE([]byte(raw)))
	}
	if strings.IndexByte(raw, fillerChar) >= 0 {
		return raw
	}
	return "damaged:" + raw
}

// isToken reports whether s is one of the given letters followed by an operation's ID.
func isToken(s, letters string) bool {
	if len(s) < 2 || !strings.Contains(letters, s[:1]) || s[1] == '0' {
		return false
	}
	for _, c := range []byte(s[1:]) {
		if c < '0' || c > '9' {
			return false
		}
	}
	return true
}
