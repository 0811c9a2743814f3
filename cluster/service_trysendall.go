package cluster

import (
	"context"

	"kith/internal/balance"
	"kith/port"
)

// TrySendAll begins a [Service.SendAll], but never waits. It sends the message to the providers at which
// [port.Client.TrySend] succeeds, and returns nil if those are all. Otherwise call finish once, which sends it to the
// others and returns the result of SendAll. Do not modify data until then.
func (s *Service) TrySendAll(data []byte) (finish func(context.Context) error) {
	if !s.knowsAllProviders() || !s.losses.Empty() {
		return func(ctx context.Context) error { return s.sendToOthers(ctx, data, nil) }
	}
	all, _ := s.chooseAll(port.Send, nil)
	complete := len(all) > 0 && !s.core.mayMissLivingMembers() // members can die during the choice
	sent := s.trySendTo(all, data)
	if complete && len(sent) == len(all) {
		return nil
	}
	served := make(map[providerID]bool, len(sent))
	for _, p := range sent {
		served[p.providerID] = true
	}
	return func(ctx context.Context) error { return s.sendToOthers(ctx, data, served) }
}

func (s *Service) knowsAllProviders() bool {
	s.mu.Lock()
	joined := s.runningLocked() == nil && s.joined
	s.unlock()
	return joined && !s.core.mayMissLivingMembers()
}

// trySendTo ends the attempts, and returns the providers that have got the message.
func (s *Service) trySendTo(all []attempt, data []byte) (sent []*provider) {
	for _, a := range all {
		if a.client == nil || !a.client.TrySend(data) {
			s.end(a, balance.Cancelled, notRun("", errWouldWait))
			continue
		}
		s.end(a, balance.Answered, nil)
		sent = append(sent, a.Backend.Value)
	}
	return sent
}
