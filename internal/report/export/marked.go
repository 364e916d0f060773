package export

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"brownout/internal/run"
	"brownout/internal/run/owner"
)

// An ExtraColumn is a column that [WriteRunsWithExtraColumns] adds to the runs table.
type ExtraColumn struct {
	Name      string
	ZeroValue any // the zero value of the column's type: string, int64, bool, or *float64 for a nullable number
}

// A RunWithExtraValues is a run's result together with a value for each [ExtraColumn].
type RunWithExtraValues struct {
	Result run.Result
	Values []any
}

// WriteRunsWithExtraColumns writes the runs table with the extra columns before its usual columns.
func WriteRunsWithExtraColumns(
	folder string, format Format, extra []ExtraColumn, runs []RunWithExtraValues,
) (WrittenFile, error) {
	if format != Parquet && format != CSV {
		return WrittenFile{}, fmt.Errorf("format %q: want %s or %s", format, Parquet, CSV)
	}
	if err := owner.MkdirAll(folder, 0o755); err != nil {
		return WrittenFile{}, err
	}
	own := reflect.TypeFor[runRow]()
	used := columnNames(own)
	var fields []reflect.StructField
	for i, c := range extra {
		name := c.Name
		for n := 2; slices.Contains(used, name); n++ {
			name = fmt.Sprintf("%s_%d", c.Name, n)
		}
		used = append(used, name)
		fields = append(fields, reflect.StructField{
			Name: fmt.Sprintf("More%d", i), Type: reflect.TypeOf(c.ZeroValue),
			Tag: reflect.StructTag(fmt.Sprintf(`parquet:"%s"`, name)),
		})
	}
	shape := reflect.StructOf(slices.AppendSeq(fields, own.Fields()))
	t, err := newTable[any](folder, "runs", format, shape)
	if err != nil {
		return WrittenFile{}, err
	}
	for _, r := range runs {
		rows, rowsErr := phaseRows(&r.Result)
		err = errors.Join(err, rowsErr)
		for _, phase := range rows {
			row := reflect.New(shape).Elem()
			for i, v := range r.Values {
				row.Field(i).Set(reflect.ValueOf(v))
			}
			for i := range own.NumField() {
				row.Field(len(extra) + i).Set(reflect.ValueOf(phase).Field(i))
			}
			err = errors.Join(err, t.add(row.Interface()))
		}
	}
	if err = errors.Join(err, t.finish()); err != nil {
		t.discard()
		return WrittenFile{}, err
	}
	return t.publish()
}
