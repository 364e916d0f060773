package nats

import (
	"strings"
	"testing"
)

// In these configurations, @ marks the place of brownout's entry, and + that of its whole block.
var confsWithMarks = []string{
	"+",
	"jetstream {@max_file_store: 1G}",
	"debug: true, JetStream = {@ domain: store }",
	"jetstream\n{@\n  # store_dir: /old\n  tpm { store: x }\n}",
	"jetstream {}\njetstream {@}",
	"jetstream { domain: a; store: /data/js }",
	"jetstream: enabled+",
	"# jetstream {\nserver_tags: [\"jetstream {\"]+",
	"accounts { A {\njetstream { max_mem: 1G }\n} }+",
	"leafnodes { remotes: [{url: nats://n1}] }\njetstream {@}",
}

var storeDir = confEntry{"store_dir|store", "/data"}

func TestUsersBlockKeepsTheEntriesOfBrownout(t *testing.T) {
	const entry = "\n  store_dir: /data\n"
	for _, marked := range confsWithMarks {
		conf := strings.NewReplacer("@", "", "+", "").Replace(marked)
		want := strings.NewReplacer("@", entry, "+", "\njetstream {"+entry+"}").Replace(marked)

		got := withBlock(conf, "jetstream", storeDir)
		if strings.Join(strings.Fields(got), " ") != strings.Join(strings.Fields(want), " ") {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

func FuzzBlockStartsAfterABrace(f *testing.F) {
	for _, conf := range confsWithMarks {
		f.Add(conf)
	}
	f.Fuzz(func(t *testing.T, conf string) {
		if start, _ := findBlock(conf, "jetstream"); start > 0 && conf[start-1] != '{' {
			t.Errorf("the block of %q starts at %d", conf, start)
		}
	})
}
