package payload

import "time"

// StallAfter is the threshold between lag and a stall. After the load, each watcher or consumer must reach a marker
// write. It has stalled if it makes no progress for this long after the store acknowledged the marker.
const StallAfter = 30 * time.Second
