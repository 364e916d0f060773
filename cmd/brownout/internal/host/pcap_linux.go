package host

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/escape"
	"brownout/internal/livecluster"
	"brownout/internal/run/owner"
)

// captureMark is the option of a pcapng file's header that names brownout as its writer.
const captureMark = "\x04\x00\x08\x00brownout"

// runPcap implements "brownout pcap", which captures the packets between a pair of nodes such as "n1-n2".
func runPcap(ctx context.Context, pair string, opt pcapOptions) (err error) {
	info, err := runningClusterInfo(ctx, opt.cluster, "pcap")
	if err != nil {
		return err
	}
	out := escape.RawWriter(console.Stdout)
	if opt.file != "-" {
		if err := owner.CheckReplaceable(opt.file, captureMark); err != nil {
			return &console.UsageError{Err: err}
		}
		f, err := owner.OpenFile(opt.file, os.O_RDWR|os.O_TRUNC, 0o600) // The packets hold the logins.
		if err != nil {
			return &console.UsageError{Err: err}
		}
		defer func() { err = errors.Join(err, f.Close()) }()
		out = f
	}
	buffered := bufio.NewWriterSize(out, 1<<20)
	if opt.duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, opt.duration)
		defer cancel()
	}
	a, b := info.Pair(pair)
	got, err := livecluster.CapturePackets(ctx, info, a, b, buffered)
	if err := errors.Join(err, buffered.Flush()); err != nil {
		return unknownNodeAsUsageError(err)
	}
	fmt.Fprintf(console.Stderr, "%d frames, %d bytes captured; %d frames missed\n", got.Frames, got.Bytes, got.Missed)
	return nil
}
