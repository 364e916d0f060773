package kvserver

import (
	"cmp"
	"context"
	"fmt"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"brownout/kvserver/internal/binfmt"
)

// A codec is an encoding of log entries. An entry's first byte is the id of the codec that encoded the rest, so every
// node can read what any node has written, whichever codec it uses itself. Ids are stored on disk and must never
// change.
//
// A leader encodes a batch of commands once; the same bytes go to its log, to its followers and to their logs. Every
// node decodes them when it applies the entry. Snapshots and the frames around entries are always binary.
type codec struct {
	name   string
	id     byte
	encode func(b []byte, ops []op, x *commandExtras) ([]byte, error) // appends the encoded ops to b
	decode func(b []byte, ops []op) ([]op, error)                     // appends to ops, which may point into b
}

var codecs = [...]codec{
	{codecBinary, binaryCodecID, appendCommands, decodeCommands},
	{"protobuf", 2, encodeProto, decodeProto},
	{"json", 3, encodeJSON, decodeJSON},
	{"xml", 4, encodeXML, decodeXML},
	{"gob", 5, encodeGob, decodeGob},
	{"msgpack", 6, encodeMsgpack, decodeMsgpack},
	{"avro", 7, encodeAvro, decodeAvro},
}

const codecBinary = "binary"

// These constants limit the padding and the unused fields that are added to each command.
const (
	maxPaddingBytes = 1 << 20
	maxUnusedFields = 1000
)

func codecNames() (names []string) {
	for i := range codecs {
		names = append(names, codecs[i].name)
	}
	return names
}

func codecByName(name string) (*codec, error) {
	i := slices.IndexFunc(codecs[:], func(c codec) bool { return c.name == name })
	if i < 0 {
		return nil, fmt.Errorf("%q is not one of %s", name, strings.Join(codecNames(), ", "))
	}
	return &codecs[i], nil
}

// codecOf returns the codec that an entry was encoded with.
func codecOf(entry []byte) (*codec, error) {
	if len(entry) == 0 {
		return nil, binfmt.ErrTruncated
	}
	if i := slices.IndexFunc(codecs[:], func(c codec) bool { return c.id == entry[0] }); i >= 0 {
		return &codecs[i], nil
	}
	return nil, fmt.Errorf("codec %d is unknown: this version knows 1 (%s) to %d (%s)",
		entry[0], codecs[0].name, codecs[len(codecs)-1].id, codecs[len(codecs)-1].name)
}

// decodeEntry appends the commands of the entry b to ops. The appended commands may point into b.
func decodeEntry(b []byte, ops []op) ([]op, error) {
	c, err := codecOf(b)
	if err != nil {
		return nil, err
	}
	if ops, err = c.decode(b[1:], ops); err != nil {
		return nil, fmt.Errorf("%s: %w", c.name, err)
	}
	return ops, nil
}

// commandExtras is filler data that is added to every command, to imitate a verbose API. Decoders read and discard it.
type commandExtras struct {
	fields  []field
	padding string
	size    int // approximate number of bytes that fields and padding add to a command
}

// A field is an unused name and value that is added to a command; see Config.CodecFields.
type field struct {
	Name  string `json:"name" xml:"name,attr" codec:"name" avro:"name"`
	Value string `json:"value" xml:",chardata" codec:"value" avro:"value"`
}

func newCommandExtras(paddingBytes, fields int) *commandExtras {
	x := &commandExtras{padding: strings.Repeat("x", paddingBytes), size: paddingBytes}
	for i := range fields {
		f := field{fmt.Sprintf("attribute_%d", i+1), fmt.Sprintf("the value of attribute %d", i+1)}
		x.fields = append(x.fields, f)
		x.size += len(f.Name) + len(f.Value) + 2
	}
	return x
}

func (e *commandExtras) isEmpty() bool { return e.size == 0 }

// An entryEncoder is a codec together with the padding and unused fields that it adds to each command.
type entryEncoder struct {
	codec                         *codec
	paddingBytes, numUnusedFields int
	extras                        *commandExtras
	labels                        context.Context // carries the pprof labels for CPU profiles
}

// newEntryEncoder returns an encoder for the named codec, or an error if the codec is unknown or a limit is exceeded.
func newEntryEncoder(name string, paddingBytes, fields int) (*entryEncoder, error) {
	c, err := codecByName(cmp.Or(name, codecBinary))
	switch {
	case err != nil:
		return nil, fmt.Errorf("codec: %w", err)
	case paddingBytes < 0 || paddingBytes > maxPaddingBytes:
		return nil, fmt.Errorf("codec_bloat: %d is not in 0..%d", paddingBytes, maxPaddingBytes)
	case fields < 0 || fields > maxUnusedFields:
		return nil, fmt.Errorf("codec_fields: %d is not in 0..%d", fields, maxUnusedFields)
	}
	return &entryEncoder{
		c, paddingBytes, fields, newCommandExtras(paddingBytes, fields),
		newProfileLabels("encode", c.name),
	}, nil
}

// sizeEstimate returns an upper bound of a command's size in an entry, not counting the codec's own overhead.
func (e *entryEncoder) sizeEstimate(o *op) int { return o.size() + e.extras.size }

// encode encodes ops as one entry; size is the initial capacity of the buffer.
func (e *entryEncoder) encode(ops []op, size int) ([]byte, error) {
	b := append(make([]byte, 0, size), e.codec.id)
	b, err := e.codec.encode(b, ops, e.extras)
	if err != nil {
		return nil, fmt.Errorf("encode entry as %s: %w", e.codec.name, err)
	}
	return b, nil
}

// newProfileLabels returns a context with the pprof labels that identify encoding or decoding in CPU profiles.
func newProfileLabels(stage, codec string) context.Context {
	return pprof.WithLabels(context.Background(), pprof.Labels("stage", stage, "codec", codec))
}

// decodeLabels holds the pprof labels for decoding, indexed by codec id.
var decodeLabels = func() (all [len(codecs) + 1]context.Context) {
	for i := range codecs {
		all[codecs[i].id] = newProfileLabels("decode", codecs[i].name)
	}
	return all
}()

// A codecState holds the encoder that all Raft groups of a node use, and their total cost of encoding and decoding.
type codecState struct {
	configured atomic.Pointer[entryEncoder] // the encoder that the configuration or POST /codec selected
	active     atomic.Pointer[entryEncoder] // the encoder in use: the configured one, changed by any fault

	mu    sync.Mutex   // serializes changes of the encoders and guards fault
	fault CodecRequest // the active codec fault; zero if there is none

	encodeStats, decodeStats codecStats
}

func newCodecState(c Config) (*codecState, error) {
	own, err := newEntryEncoder(c.Codec, c.CodecBloat, c.CodecFields)
	if err != nil {
		return nil, err
	}
	s := &codecState{}
	s.configured.Store(own)
	s.active.Store(own)
	return s, nil
}

// encode encodes ops as one entry with c, in the caller's goroutine, and records the cost.
func (s *codecState) encode(c *entryEncoder, ops []op, size int) (entry []byte, err error) {
	start := time.Now()
	pprof.SetGoroutineLabels(c.labels)
	entry, err = c.encode(ops, size)
	pprof.SetGoroutineLabels(context.Background())
	s.encodeStats.record(time.Since(start), len(ops), len(entry))
	return entry, err
}

// decode calls decodeEntry and records the cost.
func (s *codecState) decode(entry []byte, ops []op) ([]op, error) {
	start := time.Now()
	had := len(ops)
	if len(entry) > 0 && int(entry[0]) < len(decodeLabels) && decodeLabels[entry[0]] != nil {
		pprof.SetGoroutineLabels(decodeLabels[entry[0]])
		defer pprof.SetGoroutineLabels(context.Background())
	}
	ops, err := decodeEntry(entry, ops)
	if err == nil {
		s.decodeStats.record(time.Since(start), len(ops)-had, len(entry))
	}
	return ops, err
}

// codecStats accumulates the cost of encoding or of decoding log entries. Each entry is one latency sample.
type codecStats struct {
	latency         histogram
	commands, bytes atomic.Uint64
}

func (s *codecStats) record(took time.Duration, commands, bytes int) {
	s.latency.record(took)
	s.commands.Add(uint64(commands))
	s.bytes.Add(uint64(bytes))
}

func (s *codecStats) summary() Coding {
	return Coding{s.latency.summary(), s.commands.Load(), s.bytes.Load()}
}

func (s *codecState) summary() Codec {
	active := s.active.Load()
	return Codec{
		active.codec.name, active.paddingBytes, active.numUnusedFields, s.encodeStats.summary(),
		s.decodeStats.summary(),
	}
}
