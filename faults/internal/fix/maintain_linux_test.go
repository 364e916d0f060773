package fix

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"testing"
)

func TestOnlyARequestThatCannotTakeEffectIsSentAgain(t *testing.T) {
	for err, want := range map[error]bool{
		nil: true,
		fmt.Errorf("compact: %w", context.DeadlineExceeded):   true,
		&net.OpError{Op: "read", Err: os.ErrDeadlineExceeded}: true,
		&net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}: false,
		errors.New("LOADING"):                                 false,
	} {
		if mayTakeEffect(err) != want {
			t.Errorf("mayTakeEffect(%v) is not %t", err, want)
		}
	}
}
