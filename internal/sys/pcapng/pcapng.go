// Package pcapng writes captured frames as pcapng files (draft-ietf-opsawg-pcapng), which Wireshark and tcpdump read.
// The files are little-endian, and hold Ethernet frames with nanosecond timestamps.
package pcapng

import (
	"encoding/binary"
	"fmt"
	"io"
	"time"
)

// Block types, option codes and values that a Writer uses.
const (
	sectionHeaderBlock = 0x0a0d0d0a
	interfaceBlock     = 1
	statisticsBlock    = 5
	packetBlock        = 6

	byteOrderMagic   = 0x1a2b3c4d
	linkTypeEthernet = 1 // LINKTYPE_ETHERNET

	optEnd                          = 0
	optSectionUserApplication       = 4
	optInterfaceName                = 2
	optInterfaceTimestampResolution = 9
	optPacketFlags                  = 2
	optStatisticsDropCount          = 5

	nanosecondResolution = 9 // timestamps are in units of 10^-9 s
)

// A Direction specifies whether an interface received or sent a frame.
type Direction uint32

// Directions, with their values in the epb_flags option.
const (
	Inbound  Direction = 1
	Outbound Direction = 2
)

// A Packet is a frame that was captured on one interface.
type Packet struct {
	Interface int
	At        time.Duration // capture time, since the Unix epoch
	Direction Direction
	Data      []byte // captured bytes
	Length    int    // original length in bytes
}

// A Writer writes a pcapng file with a single section.
type Writer struct {
	w             io.Writer
	numInterfaces int
	buf           []byte
}

// NewWriter writes the section header and a description of each named interface, and returns a Writer for the packets.
func NewWriter(w io.Writer, application string, interfaces ...string) (*Writer, error) {
	pw := &Writer{w: w, numInterfaces: len(interfaces)}
	body := appendLE32(nil, byteOrderMagic)
	body = appendLE16(body, 1, 0)                             // format version 1.0
	body = binary.LittleEndian.AppendUint64(body, ^uint64(0)) // section length: unknown
	body = appendOption(body, optSectionUserApplication, []byte(application))
	if err := pw.writeBlock(sectionHeaderBlock, appendOption(body, optEnd, nil)); err != nil {
		return nil, err
	}
	for _, name := range interfaces {
		body := appendLE16(nil, linkTypeEthernet, 0)
		body = appendLE32(body, 0) // snap length: unlimited
		body = appendOption(body, optInterfaceName, []byte(name))
		body = appendOption(body, optInterfaceTimestampResolution, []byte{nanosecondResolution})
		if err := pw.writeBlock(interfaceBlock, appendOption(body, optEnd, nil)); err != nil {
			return nil, err
		}
	}
	return pw, nil
}

// Write adds a frame.
func (w *Writer) Write(p Packet) error {
	if p.Interface < 0 || p.Interface >= w.numInterfaces {
		return fmt.Errorf("write packet: no interface %d", p.Interface)
	}
	at := uint64(p.At)
	body := appendLE32(w.buf[:0], uint32(p.Interface), uint32(at>>32), uint32(at), uint32(len(p.Data)),
		uint32(p.Length))
	body = padTo32Bits(append(body, p.Data...))
	body = appendOption(body, optPacketFlags, appendLE32(nil, uint32(p.Direction)))
	w.buf = appendOption(body, optEnd, nil)
	return w.writeBlock(packetBlock, w.buf)
}

// WriteDropCount records the number of frames that an interface's capture missed.
func (w *Writer) WriteDropCount(i int, at time.Duration, n uint64) error {
	body := appendLE32(nil, uint32(i), uint32(uint64(at)>>32), uint32(at))
	body = appendOption(body, optStatisticsDropCount, binary.LittleEndian.AppendUint64(nil, n))
	return w.writeBlock(statisticsBlock, appendOption(body, optEnd, nil))
}

func (w *Writer) writeBlock(kind uint32, body []byte) error {
	size := uint32(len(body) + 12)
	b := append(appendLE32(make([]byte, 0, size), kind, size), body...)
	_, err := w.w.Write(appendLE32(b, size))
	return err
}

func appendOption(b []byte, code uint16, value []byte) []byte {
	b = appendLE16(b, code, uint16(len(value)))
	return padTo32Bits(append(b, value...))
}

func padTo32Bits(b []byte) []byte {
	for len(b)%4 != 0 {
		b = append(b, 0)
	}
	return b
}

func appendLE16(b []byte, vs ...uint16) []byte {
	for _, v := range vs {
		b = binary.LittleEndian.AppendUint16(b, v)
	}
	return b
}

func appendLE32(b []byte, vs ...uint32) []byte {
	for _, v := range vs {
		b = binary.LittleEndian.AppendUint32(b, v)
	}
	return b
}
