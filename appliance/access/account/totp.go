package account

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/binary"
	"fmt"
	"time"

	"signalbox/appliance/kit/secret"
)

// The parameters of RFC 6238 that every authenticator app understands: SHA-1, six digits, thirty seconds.
const (
	stepSeconds = 30
	seedBytes   = 20
)

// OneTimeCode is the code that an authenticator app shows at a time.
func OneTimeCode(seed []byte, at time.Time) string {
	mac := hmac.New(sha1.New, seed)
	mac.Write(binary.BigEndian.AppendUint64(nil, uint64(at.Unix()/stepSeconds)))
	sum := mac.Sum(nil)
	return fmt.Sprintf("%06d", (binary.BigEndian.Uint32(sum[sum[len(sum)-1]&0xf:])&0x7fffffff)%1_000_000)
}

// stepOf finds the time step whose code this is, or 0. Clocks may differ by one step.
func stepOf(seed []byte, code string, now time.Time) int64 {
	for _, off := range []int64{1, 0, -1} {
		if step := now.Unix()/stepSeconds + off; secret.Equal(code, OneTimeCode(seed, time.Unix(step*stepSeconds, 0))) {
			return step
		}
	}
	return 0
}
