package topic_test

import (
	"errors"
	"testing"

	"kith/crypto"
	"kith/topic"
)

func TestHub_RejectsZeroKey(t *testing.T) {
	h := &topic.Hub{PrivateKey: new(crypto.PrivateKey)}
	defer h.Close()
	if err := h.Publish(t.Context(), "news", nil); !errors.Is(err, crypto.ErrBadKey) {
		t.Errorf("Publish = %v, want %v", err, crypto.ErrBadKey)
	}
}
