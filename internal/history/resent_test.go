package history

import (
	"bytes"
	"reflect"
	"testing"
)

func TestRetryDetailsSurviveEveryHistoryEncoding(t *testing.T) {
	ops := []Op{
		{
			ID: 1, Key: "k1", Kind: Get, Outcome: OK, Due: 5, Call: 6, Return: 900, Node: "n1",
			Resent: &Resent{Sends: 3, FirstAnswer: 40, FirstError: `no "leader"`},
		},
		{ID: 2, Key: "k1", Kind: Get, Outcome: OK, Due: 7, Call: 901, Return: 902, Node: "n1"},
	}
	var spool bytes.Buffer
	recorder := NewRecorder(&spool)
	log := recorder.Log()
	var table Table
	defer table.Close()
	got := map[string][]Op{}
	for _, op := range ops {
		log.Add(&op)
		table.Add(&op)
		decoded, err := DecodeEvidence(AppendJSON(nil, &op))
		if err != nil {
			t.Fatal(err)
		}
		got["JSON"] = append(got["JSON"], decoded)
	}
	if err := recorder.End(); err != nil {
		t.Fatal(err)
	}
	for op, err := range ReadSpool(bytes.NewReader(spool.Bytes()), int64(spool.Len())) {
		if err != nil {
			t.Fatal(err)
		}
		got["spool"] = append(got["spool"], op)
	}
	for op := range table.All() {
		got["table"] = append(got["table"], *op)
	}
	for _, encoding := range []string{"JSON", "spool", "table"} {
		if !reflect.DeepEqual(got[encoding], ops) {
			t.Errorf("%s: %+v, want %+v", encoding, got[encoding], ops)
		}
	}
}
