package kvserver

import (
	"bytes"
	"encoding/base64"
	"encoding/gob"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"slices"

	msgcodec "github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/twmb/avro"
)

// An entryForm is a log entry as a plain struct, for the codecs that use reflection (JSON, gob, msgpack and Avro). Text
// formats encode bytes as base64.
type entryForm struct {
	Commands []commandForm `json:"commands" codec:"commands" avro:"commands"`
}

// A commandForm is one command of an entryForm.
type commandForm struct {
	Command string     `json:"command" codec:"command" avro:"command"`
	Args    [][]byte   `json:"args" codec:"args" avro:"args"`
	Once    []onceForm `json:"once,omitempty" codec:"once" avro:"once"` // empty, or one element for a ONCE command
	Fields  []field    `json:"fields,omitempty" codec:"fields" avro:"fields"`
	Padding string     `json:"padding,omitempty" codec:"padding" avro:"padding"`
}

// An onceForm holds the session id and the sequence number of a command sent with ONCE, which deduplicates retries.
type onceForm struct {
	Session []byte `json:"session" codec:"session" avro:"session"`
	Seq     int64  `json:"seq" codec:"seq" avro:"seq"` // a uint64 converted to int64
}

// opKindNames are the names of commands in encoded entries. They are stored on disk and must never change.
var opKindNames = [opKindLimit]string{
	opSet: "set", opSetNX: "setnx", opSetXX: "setxx", opDel: "del", opAppend: "append", opCAS: "cas", opMSet: "mset",
	opSession: "session", opGet: "get", opMGet: "mget", opExists: "exists", opStrlen: "strlen", opDBSize: "dbsize",
}

func newEntryForm(ops []op, x *commandExtras) *entryForm {
	f := &entryForm{Commands: make([]commandForm, len(ops))}
	for i := range ops {
		c := &f.Commands[i]
		*c = commandForm{Command: opKindNames[ops[i].kind], Args: ops[i].args, Fields: x.fields, Padding: x.padding}
		if ops[i].session != nil {
			c.Once = []onceForm{{ops[i].session, int64(ops[i].seq)}}
		}
	}
	return f
}

// appendOps appends the entry's commands to ops.
func (f *entryForm) appendOps(ops []op) ([]op, error) {
	for i := range f.Commands {
		c := &f.Commands[i]
		o := op{args: c.Args}
		if len(c.Once) > 1 {
			return nil, errors.New("command has two sessions")
		}
		if len(c.Once) == 1 {
			o.session = nonNil(c.Once[0].Session)
			o.seq = uint64(c.Once[0].Seq)
		}
		if err := o.setKindByName(c.Command); err != nil {
			return nil, err
		}
		ops = append(ops, o)
	}
	return ops, nil
}

// setKindByName sets o's kind to the named one. It returns an error if the name is unknown or o has the wrong number of
// arguments for it.
func (o *op) setKindByName(name string) error {
	kind := slices.Index(opKindNames[1:], name) + 1
	o.kind = opKind(kind)
	if !o.kind.acceptsArgCount(len(o.args)) {
		return fmt.Errorf("command %.20q with %d arguments is unknown", name, len(o.args))
	}
	return nil
}

// nonNil returns b, or an empty slice if b is nil.
func nonNil(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

func encodeJSON(b []byte, ops []op, x *commandExtras) ([]byte, error) {
	out, err := json.Marshal(newEntryForm(ops, x))
	return append(b, out...), err
}

func decodeJSON(b []byte, ops []op) ([]op, error) {
	var f entryForm
	if err := json.Unmarshal(b, &f); err != nil {
		return nil, err
	}
	return f.appendOps(ops)
}

func encodeGob(b []byte, ops []op, x *commandExtras) ([]byte, error) {
	buf := bytes.NewBuffer(b)
	// A new encoder repeats the type definitions, so that each entry can be decoded on its own.
	err := gob.NewEncoder(buf).Encode(newEntryForm(ops, x))
	return buf.Bytes(), err
}

func decodeGob(b []byte, ops []op) ([]op, error) {
	var f entryForm
	r := bytes.NewReader(b)
	if err := gob.NewDecoder(r).Decode(&f); err != nil {
		return nil, err
	}
	if r.Len() > 0 {
		return nil, fmt.Errorf("entry has %d trailing bytes", r.Len())
	}
	return f.appendOps(ops)
}

var msgpackHandle = &msgcodec.MsgpackHandle{WriteExt: true} // WriteExt distinguishes bytes from strings

func encodeMsgpack(b []byte, ops []op, x *commandExtras) ([]byte, error) {
	var out []byte
	err := msgcodec.NewEncoderBytes(&out, msgpackHandle).Encode(newEntryForm(ops, x))
	return append(b, out...), err
}

func decodeMsgpack(b []byte, ops []op) ([]op, error) {
	var f entryForm
	d := msgcodec.NewDecoderBytes(b, msgpackHandle)
	if err := d.Decode(&f); err != nil {
		return nil, err
	}
	if left := len(b) - d.NumBytesRead(); left > 0 {
		return nil, fmt.Errorf("entry has %d trailing bytes", left)
	}
	return f.appendOps(ops)
}

// avroSchema is the Avro schema of a log entry. Entries do not include it, so the entries on disk depend on it, and a
// changed schema needs a new codec id.
var avroSchema = avro.MustParse(`{"type": "record", "name": "entry", "fields": [{"name": "commands", "type": {"type": "array", "items":
	{"type": "record", "name": "command", "fields": [
		{"name": "command", "type": "string"},
		{"name": "args", "type": {"type": "array", "items": "bytes"}},
		{"name": "once", "type": {"type": "array", "items": {"type": "record", "name": "once", "fields": [
			{"name": "session", "type": "bytes"}, {"name": "seq", "type": "long"}]}}},
		{"name": "fields", "type": {"type": "array", "items": {"type": "record", "name": "field", "fields": [
			{"name": "name", "type": "string"}, {"name": "value", "type": "string"}]}}},
		{"name": "padding", "type": "string"}]}}}]}`)

func encodeAvro(b []byte, ops []op, x *commandExtras) ([]byte, error) {
	return avroSchema.AppendEncode(b, newEntryForm(ops, x))
}

func decodeAvro(b []byte, ops []op) ([]op, error) {
	var f entryForm
	rest, err := avroSchema.Decode(b, &f)
	if err != nil {
		return nil, err
	}
	if len(rest) > 0 {
		return nil, fmt.Errorf("entry has %d trailing bytes", len(rest))
	}
	return f.appendOps(ops)
}

// xmlEntry is the equivalent of entryForm for XML, which cannot hold raw bytes.
type xmlEntry struct {
	XMLName  xml.Name     `xml:"entry"`
	Commands []xmlCommand `xml:"command"`
}

type xmlCommand struct {
	Name    string     `xml:"name,attr"`
	Args    []xmlBytes `xml:"arg"`
	Once    *xmlOnce   `xml:"once"`
	Fields  []field    `xml:"field"`
	Padding string     `xml:"padding,omitempty"`
}

type xmlOnce struct {
	Session xmlBytes `xml:"session"`
	Seq     uint64   `xml:"seq"`
}

// xmlBytes is a byte slice that is encoded as base64 in XML.
type xmlBytes []byte

func (x xmlBytes) MarshalText() ([]byte, error) {
	return base64.StdEncoding.AppendEncode(nil, x), nil
}

func (x *xmlBytes) UnmarshalText(b []byte) (err error) {
	*x, err = base64.StdEncoding.AppendDecode([]byte{}, b)
	return err
}

func encodeXML(b []byte, ops []op, x *commandExtras) ([]byte, error) {
	e := xmlEntry{Commands: make([]xmlCommand, len(ops))}
	for i := range ops {
		c := &e.Commands[i]
		*c = xmlCommand{
			Name: opKindNames[ops[i].kind], Args: make([]xmlBytes, len(ops[i].args)), Fields: x.fields,
			Padding: x.padding,
		}
		for j, a := range ops[i].args {
			c.Args[j] = a
		}
		if ops[i].session != nil {
			c.Once = &xmlOnce{ops[i].session, ops[i].seq}
		}
	}
	buf := bytes.NewBuffer(b)
	err := xml.NewEncoder(buf).Encode(&e)
	return buf.Bytes(), err
}

func decodeXML(b []byte, ops []op) ([]op, error) {
	var e xmlEntry
	d := xml.NewDecoder(bytes.NewReader(b))
	if err := d.Decode(&e); err != nil {
		return nil, err
	}
	if left := int64(len(b)) - d.InputOffset(); left > 0 {
		return nil, fmt.Errorf("entry has %d trailing bytes", left)
	}
	for i := range e.Commands {
		c := &e.Commands[i]
		o := op{args: make([][]byte, len(c.Args))}
		for j, a := range c.Args {
			o.args[j] = a
		}
		if c.Once != nil {
			o.session = nonNil(c.Once.Session)
			o.seq = c.Once.Seq
		}
		if err := o.setKindByName(c.Name); err != nil {
			return nil, err
		}
		ops = append(ops, o)
	}
	return ops, nil
}
