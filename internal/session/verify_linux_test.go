package session

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"brownout/internal/history"
)

// A kind of operation has stopped working if it succeeded earlier and its last attempt did not.
func TestOperationKindsThatSucceededEarlierButNotAtTheEndAreListed(t *testing.T) {
	spool, err := os.Create(filepath.Join(t.TempDir(), "spool"))
	if err != nil {
		t.Fatal(err)
	}
	defer spool.Close()
	rec := history.NewRecorder(spool)
	for kind, outcomes := range map[history.Kind][]history.Outcome{
		"stopped":   {history.OK, history.OK, history.Unknown},
		"recovered": {history.OK, history.Fail, history.OK},
		"never":     {history.Fail, history.Fail, history.Fail},
	} {
		log := rec.Log()
		for i, key := range []string{"k0", "k1", "k2"} {
			log.Add(&history.Op{Kind: kind, Key: key, Outcome: outcomes[i], Call: int64(i), Return: int64(i), Data: "{}"})
		}
	}
	if err := rec.Flush(); err != nil {
		t.Fatal(err)
	}
	got, err := findOperationsThatStoppedWorking(spool.Name())
	if want := (map[history.Kind]string{"stopped": "k1"}); err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}
