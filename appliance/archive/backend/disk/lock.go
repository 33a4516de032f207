package disk

import (
	"context"
	"sync"
)

// KeyLock lets one holder a key at a time.
type KeyLock struct {
	mu   sync.Mutex
	held map[string]chan struct{}
}

// Lock waits for the key; the function returned gives it back.
func (k *KeyLock) Lock(ctx context.Context, key string) (func(), error) {
	for {
		k.mu.Lock()
		if k.held == nil {
			k.held = map[string]chan struct{}{}
		}
		wait, taken := k.held[key]
		if !taken {
			mine := make(chan struct{})
			k.held[key] = mine
			k.mu.Unlock()
			return func() {
				k.mu.Lock()
				delete(k.held, key)
				k.mu.Unlock()
				close(mine)
			}, nil
		}
		k.mu.Unlock()
		select {
		case <-wait:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}
