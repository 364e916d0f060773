package disk

import (
	"errors"
	"os"
)

func (c *canary) writeTail() error {
	if c.tailPath == "" {
		return nil
	}
	_ = os.Remove(c.tailPath) // start afresh: an earlier power loss may have made the file's size durable
	f, err := overwriteDurably(c.tailPath, tailContent()[:tailStartOffset], 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(tailContent()[tailStartOffset:], tailStartOffset)
	return errors.Join(err, f.Close())
}

// inspectTail returns what is wrong with the canary's third file, or ""; see [describeTailMismatch].
func (c *canary) inspectTail(keptBytes int64) string {
	if c.tailPath == "" {
		return ""
	}
	got, err := os.ReadFile(c.tailPath)
	if err != nil {
		return err.Error()
	}
	return describeTailMismatch(got, keptBytes)
}
