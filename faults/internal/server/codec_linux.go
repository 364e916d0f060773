package server

import (
	"context"
	"errors"
	"fmt"

	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/kvserver"
)

func (b *Bench) injectCodec(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	if r, _ := codecOf(d); r == (kvserver.CodecRequest{}) {
		return nil, errors.New("codec.switch: set at least one of codec, bloat and fields")
	}
	return b.codecs.Inject(ctx, site.Nodes, d, codecOf)
}

// codecOf reads a dose, of which a profile may leave nothing.
func codecOf(d fault.Dose) (kvserver.CodecRequest, error) {
	r := kvserver.CodecRequest{Codec: d.String("codec"), BloatBytes: int(d.Float("bloat_bytes")), Fields: int(d.Float("fields"))}
	if r.Codec == "same" {
		r.Codec = ""
	}
	if r.BloatBytes < 0 || r.Fields < 0 {
		return r, errors.New("codec.switch: bloat and fields cannot be negative")
	}
	return r, nil
}

// setCodec tells a node's program how to encode: as the last fault asks, with all
// that any of them adds.
func (b *Bench) setCodec(ctx context.Context, node string, asked []kvserver.CodecRequest) error {
	var all kvserver.CodecRequest
	for _, r := range asked {
		if r.Codec != "" {
			all.Codec = r.Codec
		}
		all.BloatBytes, all.Fields = all.BloatBytes+r.BloatBytes, all.Fields+r.Fields
	}
	if err := admin.Tell(ctx, b.Bench, node, "/fault/codec", all); err != nil {
		return fmt.Errorf("switch the codec of %s: %w", node, err)
	}
	return nil
}
