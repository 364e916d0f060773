package historyformat

import (
	"errors"
	"strings"
	"testing"

	"brownout/internal/history"
)

func TestByteThatIsNotUTF8IsRejectedInAKeyOrValue(t *testing.T) {
	const jsonLog = `{"logger_name":"jepsen.print","message":"0\t:invoke\t:write\t\"BAD\""}`
	for name, text := range map[string]string{
		"EDN":            writeThenRead(`"BAD"`, `"BAD"`),
		"an EDN keyword": writeThenRead(":BAD", ":BAD"),
		"Jepsen's JSON":  `{"process":1,"type":"invoke","f":"write","value":"BAD"}`,
		"a log":          jepsenLogLines(`0 :invoke :write "BAD"`),
		"a log in JSON":  jsonLog,
		"etcd":           new(etcdReportBuilder).put("BAD", "v", 2).String(),
		"brownout": `{"op":1,"client":4,"key":"BAD","kind":"put","value":"a","outcome":"ok","due_ns":5,` +
			`"call_ns":5,"return_ns":9,"node":"n1"}`,
	} {
		_, err := Read(strings.NewReader(strings.ReplaceAll(text, "BAD", "caf\xe9")+"\n"), Options{})

		e, hasLine := errors.AsType[*history.LineError](err)
		if !hasLine || e.Line != 1 || !strings.Contains(err.Error(), "save the file as UTF-8") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestByteThatIsNotUTF8IsSkippedOutsideOperations(t *testing.T) {
	for _, text := range []string{
		"; caf\xe9\n" + writeThenRead("1", "1"),
		"INFO  jepsen.core - caf\xe9\n" + jepsenLogLines("0 :invoke :write 1", "0 :ok :write 1"),
	} {
		if h, err := Read(strings.NewReader(text), Options{}); err != nil || len(h.Ops) == 0 {
			t.Errorf("%q: %d operations, %v", text, len(h.Ops), err)
		}
	}
}
