package history

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strconv"
)

// spoolMagic is the first line of a spool. A spool (history.bin) is the compact binary form of a history, written
// during the run: about 18 bytes per operation instead of 200. The magic line is followed by blocks, each of which
// holds whole records of one [Log]:
//
//	uvarint log, uvarint length, length bytes, CRC-32C of all that (4 bytes, little endian)
//
// A record starts with a header, which holds the kind, the outcome and flags for the fields that follow. The fields are
// varints, each relative to the log's previous record or to another field. Values that consist of tokens (v17, x17,
// +a17) are stored relative to the operation's ID, because tokens are generated from IDs. An empty block ends the
// spool. A truncated file is valid up to its last whole block.
const spoolMagic = "brownout.spool/1\n"

// maxSpoolBlockBytes is the size of the largest block that a reader loads into memory.
const maxSpoolBlockBytes = 64 << 20

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// These constants describe the bits of a record's header. Kind and outcome are stored as indexes into spoolKinds and
// spoolOutcomes.
const (
	kindMask         = 7
	outcomeShift     = 3
	outcomeMask      = 3 << outcomeShift
	hasSwapped       = 1 << 5
	clientChanged    = 1 << 6
	nodeChanged      = 1 << 7
	phaseChanged     = 1 << 8
	hasError         = 1 << 9
	errorChanged     = 1 << 10
	hasValue         = 1 << 11
	hasExplicitValue = 1 << 12 // the value is stored, because it cannot be derived from the kind and the ID
	hasExpect        = 1 << 13
	hasResultValue   = 1 << 14
	hasData          = 1 << 15
	hasResent        = 1 << 16
	isBlind          = 1 << 17
	notInTable       = -1
)

var (
	spoolKinds    = [...]Kind{Get, Put, CAS, Append, Delete}
	spoolOutcomes = [...]Outcome{OK, Fail, Unknown}
)

// tokenPrefixes are the prefixes of the short tokens that stand for values in a history: v17 is a written value, x17 a
// tombstone, and +a17 an appended element.
var tokenPrefixes = [...]string{"v", "x", "+a"}

// tokenPrefixIndex returns the index in tokenPrefixes of the prefix of the values that an operation of kind k writes.
func tokenPrefixIndex(k Kind) int {
	switch k {
	case Append:
		return 2
	case Delete:
		return 1
	}
	return 0
}

// A deltaState holds the fields of a log's previous record, relative to which the next record is encoded.
type deltaState struct {
	id, due int64
	client  int
	node    string
	phase   string
	err     string
}

// appendRecord appends the record for op to b. A kind or outcome that is not in spoolKinds or spoolOutcomes is stored
// as text.
func (d *deltaState) appendRecord(b []byte, op *Op) []byte {
	kind := slices.Index(spoolKinds[:], op.Kind)
	outcome := slices.Index(spoolOutcomes[:], op.Outcome)
	head := uint64(0)
	if kind == notInTable {
		head |= kindMask
	} else {
		head |= uint64(kind)
	}
	if outcome == notInTable {
		head |= outcomeMask
	} else {
		head |= uint64(outcome) << outcomeShift
	}
	set := func(on bool, bit uint64) {
		if on {
			head |= bit
		}
	}
	set(op.Swapped, hasSwapped)
	set(op.Blind, isBlind)
	set(op.Client != d.client, clientChanged)
	set(op.Node != d.node, nodeChanged)
	set(op.Phase != d.phase, phaseChanged)
	set(op.Error != "", hasError)
	set(op.Error != "" && op.Error != d.err, errorChanged)
	set(op.Value != nil, hasValue)
	set(op.Value != nil && !isDefaultValue(*op.Value, op), hasExplicitValue)
	set(op.Expect != nil, hasExpect)
	set(op.Result != nil, hasResultValue)
	set(op.Data != "", hasData)
	set(op.Resent != nil, hasResent)

	b = binary.AppendUvarint(b, head)
	if kind == notInTable {
		b = appendText(b, string(op.Kind))
	}
	if outcome == notInTable {
		b = appendText(b, string(op.Outcome))
	}
	b = binary.AppendVarint(b, op.ID-d.id)
	b = appendKey(b, op.Key)
	b = binary.AppendVarint(b, op.Due-d.due)
	b = binary.AppendVarint(b, op.Call-op.Due)
	b = binary.AppendVarint(b, op.Return-op.Call)
	d.id = op.ID
	d.due = op.Due
	if head&clientChanged != 0 {
		b = binary.AppendVarint(b, int64(op.Client))
		d.client = op.Client
	}
	if head&nodeChanged != 0 {
		b = appendText(b, op.Node)
		d.node = op.Node
	}
	if head&phaseChanged != 0 {
		b = appendText(b, op.Phase)
		d.phase = op.Phase
	}
	if head&errorChanged != 0 {
		b = appendText(b, op.Error)
		d.err = op.Error
	}
	if head&hasExplicitValue != 0 {
		b = appendValue(b, *op.Value, op.ID)
	}
	if head&hasExpect != 0 {
		b = appendValue(b, *op.Expect, op.ID)
	}
	if head&hasResultValue != 0 {
		b = appendValue(b, *op.Result, op.ID)
	}
	if head&hasData != 0 {
		b = appendText(b, string(op.Data))
	}
	if r := op.Resent; r != nil {
		b = binary.AppendVarint(b, int64(r.Sends))
		b = binary.AppendVarint(b, r.FirstAnswer-op.Call)
		b = appendText(b, r.FirstError)
	}
	return b
}

// isDefaultValue reports whether value can be derived from the operation's kind and ID, as v17 can for a put with ID
// 17.
func isDefaultValue(value string, op *Op) bool {
	token, n, rest := cutToken(value)
	return rest == "" && token == tokenPrefixIndex(op.Kind) && n == op.ID
}

// cutToken splits the first token, such as v17, off s. It returns the index of the token's prefix in tokenPrefixes, and
// the token's number. The index is notInTable if s does not start with a token.
func cutToken(s string) (token int, n int64, rest string) {
	i := 1
	switch {
	case len(s) >= 2 && s[0] == 'v':
		token = 0
	case len(s) >= 2 && s[0] == 'x':
		token = 1
	case len(s) >= 3 && s[0] == '+' && s[1] == 'a':
		token = 2
		i = 2
	default:
		return notInTable, 0, s
	}
	if s[i] < '1' || s[i] > '9' {
		return notInTable, 0, s
	}
	start := i
	for ; i < len(s) && s[i] >= '0' && s[i] <= '9'; i++ {
		if i-start >= 18 {
			return notInTable, 0, s
		}
		n = n*10 + int64(s[i]-'0')
	}
	return token, n, s[i:]
}

// appendKey encodes a key such as k17 as a number, and any other key as text.
func appendKey(b []byte, key string) []byte {
	if len(key) >= 2 && len(key) <= 18 && key[0] == 'k' && (key[1] != '0' || len(key) == 2) {
		n := uint64(0)
		digits := true
		for _, c := range []byte(key[1:]) {
			digits = digits && '0' <= c && c <= '9'
			n = n*10 + uint64(c-'0')
		}
		if digits {
			return binary.AppendUvarint(b, n<<1)
		}
	}
	b = binary.AppendUvarint(b, uint64(len(key))<<1|1)
	return append(b, key...)
}

// appendValue encodes a value and appends it to b. A sequence of tokens, such as v17+a18, is stored as numbers relative
// to id. Any other value is stored as text.
func appendValue(b []byte, value string, id int64) []byte {
	count := uint64(0)
	for rest := value; rest != ""; count++ {
		token, _, next := cutToken(rest)
		if token == notInTable {
			b = binary.AppendUvarint(b, uint64(len(value))<<1|1)
			return append(b, value...)
		}
		rest = next
	}
	b = binary.AppendUvarint(b, count<<1)
	for rest := value; rest != ""; {
		token, n, next := cutToken(rest)
		b = binary.AppendUvarint(b, uint64(token))
		b = binary.AppendVarint(b, id-n)
		rest = next
	}
	return b
}

func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// A recordDecoder decodes the binary records of one [Log].
type recordDecoder struct {
	deltaState
	in          []byte
	malformed   bool
	skipStrings bool              // skip allocating strings and values, and leave them empty
	smallKeys   []string          // cache of the keys whose number is below smallKeyLimit
	keys        map[uint64]string // cache of the other numbered keys
	pool        stringPool
}

// maxCachedKeys limits the number of keys that a reader caches to save allocations. Keys with a number below
// smallKeyLimit are cached in a slice instead of the map.
const (
	maxCachedKeys = 1 << 16
	smallKeyLimit = 1 << 10
)

func (r *recordDecoder) readUvarint() uint64 {
	n, size := binary.Uvarint(r.in)
	if size <= 0 {
		r.malformed = true
		r.in = nil
		return 0
	}
	r.in = r.in[size:]
	return n
}

func (r *recordDecoder) readVarint() int64 {
	n, size := binary.Varint(r.in)
	if size <= 0 {
		r.malformed = true
		r.in = nil
		return 0
	}
	r.in = r.in[size:]
	return n
}

func (r *recordDecoder) readBytes(n uint64) string {
	if n > uint64(len(r.in)) {
		r.malformed = true
		r.in = nil
		return ""
	}
	b := r.in[:n]
	r.in = r.in[n:]
	if r.skipStrings {
		return ""
	}
	return string(b)
}

func (r *recordDecoder) readText() string { return r.readBytes(r.readUvarint()) }

func (r *recordDecoder) readKey() string {
	n := r.readUvarint()
	if n&1 != 0 {
		return r.readBytes(n >> 1)
	}
	if r.skipStrings {
		return ""
	}
	n >>= 1
	if n < smallKeyLimit {
		if r.smallKeys == nil {
			r.smallKeys = make([]string, smallKeyLimit)
		}
		if r.smallKeys[n] == "" {
			r.smallKeys[n] = "k" + strconv.FormatUint(n, 10)
		}
		return r.smallKeys[n]
	}
	if key, ok := r.keys[n]; ok {
		return key
	}
	key := "k" + strconv.FormatUint(n, 10)
	if r.keys == nil {
		r.keys = map[uint64]string{}
	}
	if len(r.keys) < maxCachedKeys {
		r.keys[n] = key
	}
	return key
}

func (r *recordDecoder) readValue(id int64) *string {
	n := r.readUvarint()
	if n&1 != 0 {
		return r.pool.pointerTo(r.readBytes(n >> 1))
	}
	var buf [64]byte
	b := buf[:0]
	for range n >> 1 {
		token := r.readUvarint()
		number := id - r.readVarint()
		if r.malformed || token >= uint64(len(tokenPrefixes)) {
			r.malformed = true
			return nil
		}
		if !r.skipStrings {
			b = strconv.AppendInt(append(b, tokenPrefixes[token]...), number, 10)
		}
	}
	if r.skipStrings {
		return nil
	}
	return r.pool.pointerTo(r.pool.copy(b))
}

// next decodes one record into op, which must be the zero value. It reports false if the input is not a valid record.
func (r *recordDecoder) next(op *Op) bool {
	head := r.readUvarint()
	if k := head & kindMask; k < uint64(len(spoolKinds)) {
		op.Kind = spoolKinds[k]
	} else {
		op.Kind = Kind(r.readText())
	}
	if o := head & outcomeMask >> outcomeShift; o < uint64(len(spoolOutcomes)) {
		op.Outcome = spoolOutcomes[o]
	} else {
		op.Outcome = Outcome(r.readText())
	}
	op.Swapped = head&hasSwapped != 0
	op.Blind = head&isBlind != 0
	op.ID = r.id + r.readVarint()
	op.Key = r.readKey()
	op.Due = r.due + r.readVarint()
	op.Call = op.Due + r.readVarint()
	op.Return = op.Call + r.readVarint()
	r.id = op.ID
	r.due = op.Due
	if head&clientChanged != 0 {
		r.client = int(r.readVarint())
	}
	if head&nodeChanged != 0 {
		r.node = r.readText()
	}
	if head&phaseChanged != 0 {
		r.phase = r.readText()
	}
	if head&errorChanged != 0 {
		r.err = r.readText()
	}
	op.Client = r.client
	op.Node = r.node
	op.Phase = r.phase
	if head&hasError != 0 {
		op.Error = r.err
	}
	switch {
	case head&hasExplicitValue != 0:
		op.Value = r.readValue(op.ID)
	case head&hasValue != 0 && !r.skipStrings:
		var buf [32]byte
		op.Value = r.pool.pointerTo(r.pool.copy(strconv.AppendInt(append(buf[:0], tokenPrefixes[tokenPrefixIndex(op.Kind)]...),
			op.ID, 10)))
	}
	if head&hasExpect != 0 {
		op.Expect = r.readValue(op.ID)
	}
	if head&hasResultValue != 0 {
		op.Result = r.readValue(op.ID)
	}
	if head&hasData != 0 {
		op.Data = Data(r.readText())
	}
	if head&hasResent != 0 {
		op.Resent = &Resent{Sends: int(r.readVarint()), FirstAnswer: op.Call + r.readVarint(), FirstError: r.readText()}
	}
	return !r.malformed
}

// IsSpool reports whether head is the start of a spool (history.bin).
func IsSpool(head []byte) bool { return bytes.HasPrefix(head, []byte(spoolMagic)) }
