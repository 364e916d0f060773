package export

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"

	"brownout/internal/escape"
	"brownout/internal/run/owner"
)

// batchRows is how many rows are encoded at a time.
const batchRows = 1 << 10

// A rowWriter encodes rows.
type rowWriter[Row any] interface {
	Write([]Row) (int, error)
	Close() error
}

// A tableFile is a [table] of any row type.
type tableFile interface {
	finish() error
	publish() (WrittenFile, error)
	discard()
}

// A table writes rows to a temporary file, which publish renames once the table is complete.
type table[Row any] struct {
	name  string
	file  *os.File
	out   rowWriter[Row]
	batch []Row
	rows  int
}

// newTable creates a table whose columns are the fields of row. row is the struct type of the values that are added,
// which differs from Row if Row is an interface.
func newTable[Row any](folder, name string, format Format, row reflect.Type) (*table[Row], error) {
	t := &table[Row]{name: filepath.Join(folder, name+"."+string(format))}
	var err error
	if t.file, err = owner.CreateTemporary(t.name); err != nil {
		return nil, err
	}
	if format == CSV {
		t.out, err = newCSVWriter[Row](t.file, row)
		return t, err
	}
	t.out, err = newParquetWriter[Row](t.file, row)
	return t, err
}

func (t *table[Row]) add(r Row) error {
	t.batch = append(t.batch, r)
	if len(t.batch) < batchRows {
		return nil
	}
	return t.flush()
}

func (t *table[Row]) flush() error {
	n, err := t.out.Write(t.batch)
	t.rows += n
	t.batch = t.batch[:0]
	return err
}

// finish writes the remaining rows and closes the file.
func (t *table[Row]) finish() error {
	err := errors.Join(t.flush(), t.out.Close(), t.file.Close())
	if err != nil {
		return fmt.Errorf("write %s: %w", t.name, err)
	}
	return nil
}

func (t *table[Row]) publish() (WrittenFile, error) {
	return WrittenFile{t.name, t.rows}, os.Rename(t.file.Name(), t.name)
}

func (t *table[Row]) discard() { _ = os.Remove(t.file.Name()) }

// tableMark returns a text that tells a table of this row type from a user's file.
func tableMark(format Format, row reflect.Type) string {
	const markedColumns = 3 // Later columns may differ between versions.
	if format == CSV {
		return strings.Join(columnNames(row)[:markedColumns], ",") + ","
	}
	return parquetFooterEnd
}

// columnNames returns the column names of a row type.
func columnNames(row reflect.Type) (names []string) {
	for f := range row.Fields() {
		names = append(names, f.Tag.Get("parquet"))
	}
	return names
}

// A csvWriter writes rows as CSV, after a header line with the column names.
type csvWriter[Row any] struct {
	out   *csv.Writer
	cells []string
}

func newCSVWriter[Row any](w io.Writer, row reflect.Type) (*csvWriter[Row], error) {
	names := columnNames(row)
	c := &csvWriter[Row]{out: csv.NewWriter(w), cells: make([]string, len(names))}
	for i := range names { // Escape the names, because a sweep takes them from the user's file.
		names[i] = escape.CSV(names[i])
	}
	return c, c.out.Write(names)
}

func (c *csvWriter[Row]) Write(rows []Row) (int, error) {
	for n := range rows {
		row := reflect.Indirect(reflect.ValueOf(rows[n]))
		for i := range c.cells {
			c.cells[i] = csvCell(row.Field(i))
		}
		if err := c.out.Write(c.cells); err != nil {
			return n, err
		}
	}
	return len(rows), nil
}

func (c *csvWriter[Row]) Close() error {
	c.out.Flush()
	return c.out.Error()
}

// csvCell formats a field for CSV. A null is an empty cell.
func csvCell(v reflect.Value) string {
	if v.Kind() == reflect.Pointer {
		if v.IsNil() {
			return ""
		}
		v = v.Elem()
	}
	if v.Kind() == reflect.String {
		return escape.CSV(v.String())
	}
	return fmt.Sprint(v)
}
