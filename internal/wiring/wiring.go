// Package wiring has the fields of public types that other packages of Kith need, but programs do not. An exported field
// could never change. Instead, the type embeds a Slot under an unexported name, and only this package can open that.
package wiring

// A Slot holds such fields.
type Slot[T any] struct{ fields T }

func (s *Slot[T]) open() *T { return &s.fields }

// Of returns the fields of a value that embeds a Slot.
func Of[T any](owner interface{ open() *T }) *T { return owner.open() }
