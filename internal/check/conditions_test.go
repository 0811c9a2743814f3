package check

import (
	"go/ast"
	"go/parser"
	"go/token"
	"testing"
)

// A reader need not know that && binds more tightly than ||.
func TestConditions_MixedOperatorsHaveParentheses(t *testing.T) {
	fset := token.NewFileSet()
	eachGoFile(t, func(path string) {
		f, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(f) {
			if or, ok := n.(*ast.BinaryExpr); ok && or.Op == token.LOR && (isAnd(or.X) || isAnd(or.Y)) {
				t.Errorf("%v mixes && and ||; name a part of the condition, or add parentheses", fset.Position(or.OpPos))
			}
		}
	})
}

func isAnd(e ast.Expr) bool {
	binary, ok := e.(*ast.BinaryExpr)
	return ok && binary.Op == token.LAND
}
