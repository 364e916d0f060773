package redis

import (
	"fmt"
	"strconv"
	"strings"

	"brownout/internal/history"
	"brownout/internal/target/resp"
	"brownout/internal/workload/catalog"
)

// offsetsPerMillisecond is the factor that converts an entry ID, MILLISECONDS-SEQUENCE, to an offset. It is large
// because, while Redis's clock is behind the newest ID, new IDs keep that ID's time and only the sequence grows.
const offsetsPerMillisecond = 1_000_000

// streamCommand returns the Redis command for a publish or consume operation.
func streamCommand(req history.Request) []string {
	if req.Kind == catalog.Publish {
		return []string{"XADD", req.Key, "*", "value", req.Value}
	}
	f := catalog.FetchOf(req)
	after := max(f.From-1, 0)
	return []string{
		"XREAD", "COUNT", strconv.Itoa(f.Max), "BLOCK", strconv.FormatInt(max(f.WaitMS, 1), 10),
		"STREAMS", req.Key, fmt.Sprintf("%d-%d", after/offsetsPerMillisecond, after%offsetsPerMillisecond),
	}
}

// streamReply converts the Redis reply to a publish or consume operation to its history payload.
func streamReply(req history.Request, r resp.Reply) (any, error) {
	if req.Kind == catalog.Publish {
		offset, err := entryIDToOffset(r.Text)
		return catalog.Message{Offset: offset}, err
	}
	batch := catalog.Batch{Messages: []catalog.Message{}}
	if r.Null {
		return batch, nil
	}
	if len(r.List) != 1 || len(r.List[0].List) != 2 {
		return nil, fmt.Errorf("unexpected reply to XREAD: %.100s", r)
	}
	for _, e := range r.List[0].List[1].List {
		if len(e.List) != 2 || len(e.List[1].List) != 2 {
			return nil, fmt.Errorf("unexpected entry in the reply to XREAD: %.100s", e)
		}
		offset, err := entryIDToOffset(e.List[0].Text)
		if err != nil {
			return nil, err
		}
		batch.Messages = append(batch.Messages, catalog.Message{Offset: offset, Value: e.List[1].List[1].Text})
	}
	return batch, nil
}

// entryIDToOffset converts a stream entry's ID, MILLISECONDS-SEQUENCE, to an offset.
func entryIDToOffset(id string) (int64, error) {
	first, second, _ := strings.Cut(id, "-")
	ms, msErr := strconv.ParseUint(first, 10, 43)
	sequence, err := strconv.ParseUint(second, 10, 64)
	if msErr != nil || err != nil || sequence >= offsetsPerMillisecond {
		return 0, fmt.Errorf("entry id %.40q is not MILLISECONDS-SEQUENCE with a sequence below %d", id,
			offsetsPerMillisecond)
	}
	return int64(ms*offsetsPerMillisecond + sequence), nil
}
