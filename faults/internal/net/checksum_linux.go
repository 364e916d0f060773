package net

import (
	"os"
	"slices"
	"strconv"
	"strings"

	"brownout/faults/internal/fault"
	"brownout/internal/sys/netns"
)

// checksumCounters are the counters in /proc/net/snmp of packets that arrived with a flipped bit.
var checksumCounters = []string{"Ip:InHdrErrors", "Ip:InAddrErrors", "Tcp:InCsumErrors", "Udp:InCsumErrors"}

// countChecksumErrors returns how many packets the receivers of links have ever discarded as corrupted, or nil if a
// receiver cannot be read.
func (b *Bench) countChecksumErrors(links []fault.Link) *int {
	receivers := map[string]bool{}
	for _, l := range links {
		receivers[l.To] = true
	}

	total := 0
	for name := range receivers {
		_, ns, err := b.Endpoint(name)
		if err != nil {
			return nil
		}

		var snmp []byte
		err = netns.Do(ns, func() (err error) {
			snmp, err = os.ReadFile("/proc/thread-self/net/snmp")
			return err
		})
		if err != nil {
			return nil
		}
		total += sumChecksumCounters(string(snmp))
	}
	return &total
}

// sumChecksumCounters parses /proc/net/snmp, where each protocol has a line of names and then a line of values.
func sumChecksumCounters(snmp string) (sum int) {
	lines := strings.Split(snmp, "\n")
	for i := 0; i+1 < len(lines); i += 2 {
		names, values := strings.Fields(lines[i]), strings.Fields(lines[i+1])
		for column := range min(len(names), len(values)) {
			if slices.Contains(checksumCounters, names[0]+names[column]) {
				count, _ := strconv.Atoi(values[column]) // the kernel prints only numbers
				sum += count
			}
		}
	}
	return sum
}
