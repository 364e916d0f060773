package scenarios

import (
	"strings"
	"testing"
)

func TestInvalidDNSAndAddressChangeFaultsAreRejected(t *testing.T) {
	for fault, want := range map[string]string{
		`dns.error: {on: n1, name: "*.DB_1.test."}`:            "",
		`dns.error: {on: n1, name: "n2,n3"}`:                   "is not one host name",
		`dns.stale: {on: n1, name: "a..b"}`:                    "is not one host name",
		`dns.delay: {on: n1, add: 5s}`:                         "too short to verify",
		`power.loss: {on: n1, address: new}`:                   "",
		`process.kill: {on: n1, restart: never, address: new}`: "does not return",
	} {
		text := "version: 1\nname: x\ntimeline: {faults: [{at: 0s, for: 3s, " + fault + "}]}\n"
		_, err := Parse([]byte(text), "x.yaml")
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", fault, err, want)
		}
	}
}
