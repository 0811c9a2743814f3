package ring

import (
	"slices"
	"testing"

	"kith/internal/seeded"
)

func TestQueue_AgreesWithSlice(t *testing.T) {
	random := seeded.Rand(t, 1)
	var q Queue[int]
	var model []int
	for i := 1; i <= 50000; i++ {
		adds := random.IntN(100) < 45+i/1000%2*10 // the queue shrinks and grows
		switch {
		case adds && i%5 == 0:
			q.PushFront(i)
			model = slices.Insert(model, 0, i)
		case adds:
			q.Push(i)
			model = append(model, i)
		case len(model) > 0:
			if first, got := q.First(), q.Pop(); first != model[0] || got != model[0] {
				t.Fatalf("First = %d and Pop = %d, want %d", first, got, model[0])
			}
			model = model[1:]
		}
		if q.Len() != len(model) {
			t.Fatalf("Len = %d, want %d", q.Len(), len(model))
		}
	}
	kept := slices.DeleteFunc(q.items, func(v int) bool { return v == 0 })
	if len(kept) != len(model) {
		t.Errorf("the queue refers to %d items, want only its %d", len(kept), len(model))
	}
}
