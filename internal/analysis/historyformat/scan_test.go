package historyformat

import (
	"bufio"
	"fmt"
	"reflect"
	"strings"
	"testing"
)

var usualEvents = []string{
	`{:index 0, :time 17, :type :invoke, :process 0, :f :read, :value nil}`,
	`#jepsen.history.Op{:index 1, :time 18, :type :fail, :process 0, :f :cas, :value [3 [1 2]], :error :no-match}`,
	"{:process 1\n :type :info :f :put :key \"k\" :value \"x\" :error [:timeout \"n1\"]}",
	`{"process":0,"type":"ok","f":"cas","value":[3,[null,2]],"error":"timeout","node":"n1"}`,
}

func TestScannerReadsUsualEvents(t *testing.T) {
	for _, text := range usualEvents {
		r := &ednReader{br: bufio.NewReader(strings.NewReader(text)), isJSON: isJSON([]byte(text))}
		if _, err := peekHead(r.br); err != nil || new(eventScanner).scanEvent(r) == nil {
			t.Errorf("the scanner leaves %s to the slow reader (error %v)", text, err)
		}
	}
}

func FuzzScannerReadsTheSameFieldsAsTheReader(f *testing.F) {
	for _, text := range usualEvents {
		f.Add(text + "\n" + text)
		f.Add("[" + text + text + "]")
	}
	f.Add(`{:f :read :f :write} {:value 01} {:value -1 :process :nemesis} {:value [nilx]} {:value []}`)
	f.Add(`{"process":"nemesis","type":":ok","f":"","value":1.0}`)
	for _, depth := range []int{maxNestingDepth - 1, maxNestingDepth} {
		f.Add("{:value " + strings.Repeat("[", depth) + strings.Repeat("]", depth) + "}")
	}

	f.Fuzz(func(t *testing.T, text string) {
		read := func(s *eventScanner) (all []any) {
			for r, err := range readEDNEvents(bufio.NewReader(strings.NewReader(text)), isJSON([]byte(text)), s) {
				if r.fields == nil {
					r.fields = &eventFields{}
				}
				all = append(all, r.line, *r.fields, r.other, fmt.Sprint(err))
			}
			return all
		}
		if got, want := read(&eventScanner{}), read(nil); !reflect.DeepEqual(got, want) {
			t.Errorf("with the scanner: %v\nwithout: %v", got, want)
		}
	})
}

func TestFailedCASWithAnErrorIsNoMismatchInJSON(t *testing.T) {
	const text = `{"process":0,"type":"invoke","f":"cas","value":[0,1]}
		{"process":0,"type":"fail","f":"cas","value":[0,1],"error":"no leader"}`
	h, err := Read(strings.NewReader(text), Options{FailedCASMismatches: true})
	if err != nil || h.Ops[len(h.Ops)-1].Blind {
		t.Errorf("operations %+v, error %v; want a cas that shows nothing about the value", h.Ops, err)
	}
}
