package sqldb

import (
	"fmt"
	"strconv"
	"strings"
)

// A gtidSet summarizes global transaction IDs by their sequence: a UUID in MySQL, or a domain in MariaDB.
type gtidSet map[string]gtidSequence

type gtidSequence struct {
	last   uint64 // the number of the last transaction
	count  uint64 // the number of transactions; only in MySQL
	writer uint64 // the ID of the server that wrote the last transaction; only in MariaDB
}

// parseMySQLGTIDs parses a list such as "UUID:1-5:8,UUID:1-3:tag:1-2". Each tag starts a sequence of its own.
func parseMySQLGTIDs(text string) (gtidSet, error) {
	set := gtidSet{}
	for _, entry := range splitGTIDs(text) {
		uuid, intervals, _ := strings.Cut(entry, ":")
		name := uuid
		for interval := range strings.SplitSeq(intervals, ":") {
			if isTag := interval != "" && interval[0] > '9'; isTag {
				name = uuid + ":" + interval
				continue
			}

			bounds := strings.SplitN(interval, "-", 2)
			first, firstErr := strconv.ParseUint(bounds[0], 10, 64)
			last, lastErr := strconv.ParseUint(bounds[len(bounds)-1], 10, 64)
			if firstErr != nil || lastErr != nil || last < first {
				return nil, fmt.Errorf("%.100q is not a GTID set", entry)
			}
			set[name] = gtidSequence{last: last, count: set[name].count + last - first + 1}
		}
	}
	return set, nil
}

// parseMariaDBGTIDs parses a list such as "0-1-70,1-2-5".
func parseMariaDBGTIDs(text string) (gtidSet, error) {
	set := gtidSet{}
	for _, entry := range splitGTIDs(text) {
		domain, rest, _ := strings.Cut(entry, "-")
		var sequence gtidSequence
		if _, err := fmt.Sscanf(rest, "%d-%d", &sequence.writer, &sequence.last); err != nil {
			return nil, fmt.Errorf("%.100q is not a GTID", entry)
		}
		set[domain] = sequence
	}
	return set, nil
}

func splitGTIDs(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }
