package httpproxy

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"sync"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// These sizes are from RFC 9113.
const (
	frameHeaderSize  = 9
	defaultFrameSize = 16384 // every peer accepts a payload of this size
	defaultWindow    = 65535
	defaultTableSize = 4096
)

// An http2Peer is the caller or the callee of an [http2Relay], whose mutex guards it.
type http2Peer struct {
	conn    *side
	other   *http2Peer
	streams map[uint32]*stream // the streams that are open for this peer, by the id that it knows
	lastID  uint32             // the id of the latest request, as this peer knows it

	settings settings   // the peer's settings that the other peer has acknowledged
	proposed []settings // the later ones
	window   int64      // the bytes of DATA that the peer accepts on the connection
	credit   int64      // the bytes of DATA that the peer may send on the connection

	queuedBytes int          // the memory of the parts that wait in the peer's legs
	out         bytes.Buffer // the frames that wait for the socket
	outChanged  sync.Cond
	framer      *http2.Framer // writes to out
	block       bytes.Buffer
	encoder     *hpack.Encoder // writes to block
	// greeted is set once out begins with the other peer's SETTINGS, which must be the first frame.
	greeted bool

	readErr error  // why the peer sends no more; io.EOF after a FIN
	ending  ending // what the peer gets after out
}

// An ending is how the proxy ends a TCP connection.
type ending int

const (
	staysOpen ending = iota
	endsWithFIN
	endsWithReset
)

// settings are those of a peer's SETTINGS that the relay must obey too.
type settings struct{ streamWindow, maxStreams, tableSize uint32 }

func newHTTP2Peer(conn *side, mu *sync.Mutex) *http2Peer {
	p := &http2Peer{
		conn: conn, streams: map[uint32]*stream{}, window: defaultWindow, credit: defaultWindow,
		settings: settings{streamWindow: defaultWindow, maxStreams: math.MaxUint32, tableSize: defaultTableSize},
	}
	p.outChanged.L = mu
	p.framer = http2.NewFramer(&p.out, nil)
	p.encoder = hpack.NewEncoder(&p.block)
	return p
}

// maxProposedSettings bounds the SETTINGS frames of a peer that have not been acknowledged.
const maxProposedSettings = 1024

// relaySettings passes on a SETTINGS frame that the peer has sent.
func (p *http2Peer) relaySettings(f *http2.SettingsFrame, raw []byte) error {
	var early []byte
	if !p.other.greeted {
		early = p.other.takeOutput(nil)
		p.other.greeted = true
	}
	p.other.out.Write(raw)
	p.other.out.Write(early)

	if f.IsAck() {
		p.other.adoptSettings()
		return nil
	}
	if len(p.proposed) >= maxProposedSettings {
		return errors.New("more than 1024 SETTINGS frames are not acknowledged")
	}

	next := p.settings
	if n := len(p.proposed); n > 0 {
		next = p.proposed[n-1]
	}
	for i := range f.NumSettings() {
		switch s := f.Setting(i); s.ID {
		case http2.SettingInitialWindowSize:
			next.streamWindow = s.Val
		case http2.SettingMaxConcurrentStreams:
			next.maxStreams = s.Val
		case http2.SettingHeaderTableSize:
			next.tableSize = min(next.tableSize, s.Val) // an encoder need not grow its table
		}
	}
	p.proposed = append(p.proposed, next)
	return nil
}

func (p *http2Peer) adoptSettings() {
	if len(p.proposed) > 0 {
		p.settings = p.proposed[0]
		p.proposed = p.proposed[1:]
		p.encoder.SetMaxDynamicTableSizeLimit(p.settings.tableSize)
	}
}

func (p *http2Peer) isAtStreamLimit() bool { return uint32(len(p.streams)) >= p.settings.maxStreams }

// takeOutput moves the frames that wait for the socket into buf.
func (p *http2Peer) takeOutput(buf []byte) []byte {
	defer p.out.Reset()
	return append(buf[:0], p.out.Bytes()...)
}

func (p *http2Peer) write(kind http2.FrameType, flags http2.Flags, id uint32, payload []byte) {
	_ = p.framer.WriteRawFrame(kind, flags, id, payload) // writing to memory cannot fail
}

// writePart writes a part of the stream with an id, regardless of flow control.
func (p *http2Peer) writePart(id uint32, next part) {
	if next.kind != http2.FrameHeaders && next.kind != http2.FramePushPromise {
		p.write(next.kind, next.flags, id, next.payload)
		return
	}

	p.block.Write(next.payload)
	for _, f := range next.fields {
		_ = p.encoder.WriteField(f) // writing to memory cannot fail
	}
	for p.block.Len() > defaultFrameSize {
		p.write(next.kind, next.flags, id, p.block.Next(defaultFrameSize))
		next = part{kind: http2.FrameContinuation}
	}
	p.write(next.kind, next.flags|http2.FlagHeadersEndHeaders, id, p.block.Bytes())
	p.block.Reset()
}

// raiseCredit lets the peer send target bytes on a stream, or on the connection if id is 0.
func (p *http2Peer) raiseCredit(id uint32, credit *int64, target int64) {
	if increment := min(target-*credit, math.MaxInt32); increment > 0 {
		p.write(http2.FrameWindowUpdate, 0, id, uint32Payload(uint32(increment)))
		*credit += increment
	}
}

func uint32Payload(n uint32) []byte { return binary.BigEndian.AppendUint32(nil, n) }
