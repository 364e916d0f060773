package export

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"reflect"

	"github.com/klauspost/compress/zstd"
)

// This file writes flat Parquet tables: one PLAIN-encoded, zstd-compressed page for each column of a row group. A
// general Parquet library would add a sixth to the build time, so only the tests use one, to read the files back. Field
// numbers and enumerations are those of parquet.thrift in apache/parquet-format.

const (
	parquetMagic = "PAR1"
	// parquetFooterEnd is the encoded last field of the footer, which names brownout as the writer.
	parquetFooterEnd = "\x28\x08brownout\x00"
	maxGroupRows     = 1 << 17 // A row group ends at this many rows.
	maxGroupBytes    = 8 << 20 // A row group also ends at this many bytes, because it is held in memory.

	encodingPlain, encodingRLE int32 = 0, 3
	codecZstd                  int32 = 6
)

// physicalTypes are the Parquet types of the supported Go kinds.
var physicalTypes = map[reflect.Kind]int32{reflect.Bool: 0, reflect.Int64: 2, reflect.Float64: 5, reflect.String: 6}

// A bitmap packs bits into bytes, least significant bit first.
type bitmap struct {
	bytes []byte
	n     int
}

func (b *bitmap) add(set bool) {
	if b.n%8 == 0 {
		b.bytes = append(b.bytes, 0)
	}
	if set {
		b.bytes[b.n/8] |= 1 << (b.n % 8)
	}
	b.n++
}

// A parquetColumn holds one column of the current row group.
type parquetColumn struct {
	name     string
	kind     reflect.Kind
	optional bool // whether the field is a pointer; nil is written as null

	isNonNull, bools bitmap
	values           []byte
}

// add appends a value and returns about how many bytes it takes.
func (c *parquetColumn) add(v reflect.Value) int {
	if c.optional {
		c.isNonNull.add(!v.IsNil())
		if v.IsNil() {
			return 0
		}
		v = v.Elem()
	}
	before := len(c.values)
	switch c.kind {
	case reflect.Bool:
		c.bools.add(v.Bool())
	case reflect.Int64:
		c.values = binary.LittleEndian.AppendUint64(c.values, uint64(v.Int()))
	case reflect.Float64:
		c.values = binary.LittleEndian.AppendUint64(c.values, math.Float64bits(v.Float()))
	default:
		c.values = append(binary.LittleEndian.AppendUint32(c.values, uint32(v.Len())), v.String()...)
	}
	return len(c.values) - before
}

// takePage returns the column's page, uncompressed, and empties the column.
func (c *parquetColumn) takePage() (page []byte) {
	if c.optional { // The page starts with the definition levels: their length, then one bit-packed run.
		levels := append(binary.AppendUvarint(nil, uint64(len(c.isNonNull.bytes))<<1|1), c.isNonNull.bytes...)
		page = append(binary.LittleEndian.AppendUint32(nil, uint32(len(levels))), levels...)
	}
	page = append(append(page, c.bools.bytes...), c.values...)
	c.isNonNull = bitmap{}
	c.bools = bitmap{}
	c.values = c.values[:0]
	return page
}

// A parquetWriter writes structs, or pointers to them, as rows.
type parquetWriter[Row any] struct {
	out     io.Writer
	zstd    *zstd.Encoder
	columns []parquetColumn

	rows, bytes  int   // size of the current row group
	finishedRows int64 // rows in finished groups
	offset       int64 // bytes written
	groups       []thriftStruct
}

func newParquetWriter[Row any](out io.Writer, row reflect.Type) (*parquetWriter[Row], error) {
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithZeroFrames(true))
	if err != nil {
		return nil, err
	}
	w := &parquetWriter[Row]{out: out, zstd: enc}
	for i, name := range columnNames(row) {
		t := row.Field(i).Type
		c := parquetColumn{name: name, kind: t.Kind()}
		if c.kind == reflect.Pointer {
			c.kind = t.Elem().Kind()
			c.optional = true
		}
		if _, ok := physicalTypes[c.kind]; !ok {
			return nil, fmt.Errorf("column %s: no Parquet type for %v", name, t)
		}
		w.columns = append(w.columns, c)
	}
	return w, w.write([]byte(parquetMagic))
}

func (w *parquetWriter[Row]) write(b []byte) error {
	n, err := w.out.Write(b)
	w.offset += int64(n)
	return err
}

func (w *parquetWriter[Row]) Write(rows []Row) (int, error) {
	for n := range rows {
		row := reflect.Indirect(reflect.ValueOf(rows[n]))
		for i := range w.columns {
			w.bytes += w.columns[i].add(row.Field(i))
		}
		w.rows++
		if w.rows == maxGroupRows || w.bytes >= maxGroupBytes {
			if err := w.flushRowGroup(); err != nil {
				return n, err
			}
		}
	}
	return len(rows), nil
}

func (w *parquetWriter[Row]) flushRowGroup() error {
	var chunks []thriftStruct
	var size int64
	for i := range w.columns {
		c := &w.columns[i]
		page := c.takePage()
		packed := w.zstd.EncodeAll(page, nil)
		// This is a PageHeader with the page type (data), the page's sizes, and a DataPageHeader.
		header := thriftStruct{
			1: int32(0), 2: int32(len(page)), 3: int32(len(packed)),
			5: thriftStruct{1: int32(w.rows), 2: encodingPlain, 3: encodingRLE, 4: encodingRLE},
		}.appendTo(nil)
		raw := int64(len(header) + len(page))
		// This is a ColumnChunk with its ColumnMetaData.
		chunks = append(chunks, thriftStruct{2: w.offset, 3: thriftStruct{
			1: physicalTypes[c.kind], 2: []int32{encodingPlain, encodingRLE}, 3: []string{c.name}, 4: codecZstd,
			5: int64(w.rows), 6: raw, 7: int64(len(header) + len(packed)), 9: w.offset,
		}})
		size += raw
		if err := w.write(append(header, packed...)); err != nil {
			return err
		}
	}
	w.groups = append(w.groups, thriftStruct{1: chunks, 2: size, 3: int64(w.rows)}) // This is a RowGroup.
	w.finishedRows += int64(w.rows)
	w.rows = 0
	w.bytes = 0
	return nil
}

// Close writes the last row group and the footer.
func (w *parquetWriter[Row]) Close() error {
	if w.rows > 0 {
		if err := w.flushRowGroup(); err != nil {
			return err
		}
	}
	// The schema is a list of SchemaElements: the root, then one child for each column.
	schema := []thriftStruct{{4: "row", 5: int32(len(w.columns))}}
	for _, c := range w.columns {
		element := thriftStruct{1: physicalTypes[c.kind], 3: int32(0), 4: c.name, 10: nil}
		if c.optional {
			element[3] = int32(1)
		}
		if c.kind == reflect.String { // A string column has the converted type UTF8 and the logical type STRING.
			element[6] = int32(0)
			element[10] = thriftStruct{1: thriftStruct{}}
		}
		schema = append(schema, element)
	}
	// The footer is a FileMetaData.
	footer := thriftStruct{1: int32(1), 2: schema, 3: w.finishedRows, 4: w.groups, 6: "brownout"}.appendTo(nil)
	return w.write(append(binary.LittleEndian.AppendUint32(footer, uint32(len(footer))), parquetMagic...))
}
