package export

import (
	"errors"
	"reflect"
)

// WriteRows writes rows into folder, as NAME.csv and NAME.parquet. Row is a struct whose fields have a parquet tag with
// the column's name. A field is a string, int64, float64 or bool, or a *float64 for a number that may be missing.
func WriteRows[Row any](folder, name string, rows []Row) error {
	for _, format := range []Format{CSV, Parquet} {
		t, err := newTable[Row](folder, name, format, reflect.TypeFor[Row]())
		if err != nil {
			return err
		}
		for _, row := range rows {
			err = errors.Join(err, t.add(row))
		}
		if err = errors.Join(err, t.finish()); err != nil {
			t.discard()
			return err
		}
		if _, err := t.publish(); err != nil {
			return err
		}
	}
	return nil
}
