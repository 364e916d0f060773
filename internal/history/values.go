package history

import (
	"math"
	"strings"
)

// filler ends a token on the wire and is the compressible part of its padding. No token holds it.
const filler = '~'

// symbols make up random padding. URLs, JSON, SQL and shells need no escape for them. A symbol
// holds 6 bits: an entropy coder shrinks random padding to 3/4, and LZ4 or Snappy not at all.
const symbols = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

// maxElement bounds the size of one appended element: appends grow a value, so
// padding each to the full size would test the network, not the store.
const maxElement = 16

// A Padding turns the tokens of a history into the values on the wire, and back.
//
// Stored runs are traced by a hash of the padded value, so the bytes of a padding never change.
type Padding struct {
	Size int // of a value on the wire, in bytes
	// Compression is the ratio by which padding compresses: 1/Compression of it is random, the
	// rest is filler. 0 means filler alone, as in plans that do not have the setting.
	Compression float64
}

// Pad returns token padded to the size, or token itself if it is longer. The random
// part is a function of the token.
func (p Padding) Pad(token string) string {
	if size, ok := SizeOf(token); ok {
		p.Size = size
	}
	if len(token) >= p.Size {
		return token
	}
	var b strings.Builder
	b.Grow(p.Size)
	b.WriteString(token)
	b.WriteByte(filler)
	if p.Compression >= 1 {
		writeRandom(&b, token, int(math.Ceil(float64(p.Size-b.Len())/p.Compression)))
	}
	b.WriteString(strings.Repeat(string(filler), p.Size-b.Len()))
	return b.String()
}

// OnWire returns a planned value as it is sent.
func (p Padding) OnWire(kind Kind, token string) string {
	if kind == Append {
		p.Size = min(p.Size, maxElement)
	}
	return p.Pad(token)
}

// Short is the inverse of [Padding.OnWire], also for a padded base followed by padded elements. A value that does not
// match its own padding exactly is corrupt: it is returned whole, and marked if it could be mistaken for a token.
func (p Padding) Short(raw string) string {
	base := raw
	rest := ""
	if i := strings.IndexByte(raw, '+'); i >= 0 {
		base = raw[:i]
		rest = raw[i:]
	}
	short, _, _ := strings.Cut(base, string(filler))
	if raw == "" || base != "" && (!isToken(short, "vx") && !isSized(short) || p.Pad(short) != base) {
		return damaged(raw)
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
		token, _, _ := strings.Cut(element, string(filler))
		if !isToken(token[1:], "a") || p.OnWire(Append, token) != element {
			return damaged(raw)
		}
		b.WriteString(token)
	}
	return b.String()
}

// ShortData applies [Padding.Short] to the string of each field of a payload whose name ends in "value".
func (p Padding) ShortData(d Data) Data {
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
		// A padded value has no escape. One that has is damaged, and is marked by its first part.
		end := max(strings.IndexAny(after, `"\`), 0)
		b.WriteString(field)
		b.WriteString(p.Short(after[:end]))
		rest = after[end:]
	}
}

// writeRandom writes n symbols from a SplitMix64 stream, seeded with the token's FNV-1a hash.
func writeRandom(b *strings.Builder, token string, n int) {
	state := uint64(14695981039346656037)
	for _, c := range []byte(token) {
		state = (state ^ uint64(c)) * 1099511628211
	}
	const perDraw = 10 // symbols of 6 bits in 64
	var chunk [16 * perDraw]byte
	for ; n > 0; n -= len(chunk) {
		part := min(n, len(chunk))
		for at := 0; at < part; at += perDraw {
			state += 0x9e3779b97f4a7c15
			x := (state ^ state>>30) * 0xbf58476d1ce4e5b9
			x = (x ^ x>>27) * 0x94d049bb133111eb
			x ^= x >> 31
			for i := range perDraw {
				chunk[at+i] = symbols[x&63]
				x >>= 6
			}
		}
		b.Write(chunk[:part])
	}
}

func damaged(raw string) string {
	if strings.IndexByte(raw, filler) >= 0 {
		return raw
	}
	return "damaged:" + raw
}

// isToken says whether s is one of letters followed by an operation's number.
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
