package export

import (
	"bytes"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
)

// TestParquetRoundTrip reads random tables back with an independent implementation.
func TestParquetRoundTrip(t *testing.T) {
	type row struct {
		Text   string   `parquet:"text"`
		Maybe  *string  `parquet:"maybe"`
		Number int64    `parquet:"number"`
		Share  *float64 `parquet:"share"`
		Yes    bool     `parquet:"yes"`
		Tri    *bool    `parquet:"tri"`
		Never  *int64   `parquet:"never"`
	}
	r := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{0, 1, 8, 9, 1000, maxGroupRows + 1} {
		want := make([]row, n)
		for i := range want {
			want[i] = row{Text: strings.Repeat("é", r.IntN(4)), Number: int64(r.Uint64()), Yes: r.IntN(2) == 0}
			if r.IntN(3) > 0 {
				want[i].Maybe, want[i].Tri = new(strings.Repeat("x", r.IntN(3))), new(r.IntN(2) == 0)
				want[i].Share = new([]float64{r.NormFloat64(), 0, math.Inf(1)}[r.IntN(3)])
			}
		}
		var file bytes.Buffer
		w, err := newParquetWriter[row](&file, reflect.TypeFor[row]())
		if err == nil {
			_, err = w.Write(want)
		}
		if err != nil || w.Close() != nil {
			t.Fatal(err)
		}
		got, err := parquet.Read[row](bytes.NewReader(file.Bytes()), int64(file.Len()))
		if err != nil || len(got) != n || (n > 0 && !reflect.DeepEqual(got, want)) {
			t.Errorf("%d rows: read back %d, which differ: %v", n, len(got), err)
		}
	}
}
