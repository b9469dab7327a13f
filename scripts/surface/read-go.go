// Prints one line for each exported declaration in a directory. Callers do not depend on the names of parameters.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"log"
	"os"
	"strings"
)

func main() {
	packages, err := parser.ParseDir(token.NewFileSet(), os.Args[1], nil, 0)
	if err != nil {
		log.Fatal(err)
	}
	for name, files := range packages {
		fmt.Println("package", name)
		ast.PackageExports(files)
		ast.Inspect(files, dropParameterNames)
		ast.Inspect(files, printDeclaration)
	}
}

func dropParameterNames(node ast.Node) bool {
	if function, ok := node.(*ast.FuncType); ok {
		function.Params, function.Results = unnamed(function.Params), unnamed(function.Results)
	}
	return true
}

func unnamed(fields *ast.FieldList) *ast.FieldList {
	if fields == nil {
		return nil
	}
	result := &ast.FieldList{}
	for _, field := range fields.List {
		for n := 0; n == 0 || n < len(field.Names); n++ {
			result.List = append(result.List, &ast.Field{Type: field.Type})
		}
	}
	return result
}

func printDeclaration(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.FuncDecl:
		name := node.Name.Name
		if node.Recv != nil {
			name = types.ExprString(node.Recv.List[0].Type) + "." + name
		}
		if ast.IsExported(strings.TrimPrefix(name, "*")) {
			fmt.Println(name, types.ExprString(node.Type))
		}
	case *ast.TypeSpec:
		printType(node)
	case *ast.ValueSpec:
		for _, name := range node.Names {
			fmt.Println("value", name)
		}
	default:
		return true
	}
	return false
}

// A struct may gain fields, so each has its own line. An interface must stay as it is.
func printType(spec *ast.TypeSpec) {
	structure, ok := spec.Type.(*ast.StructType)
	if !ok {
		fmt.Println("type", spec.Name, types.ExprString(spec.Type))
		return
	}
	fmt.Println("type", spec.Name, "struct")
	for _, field := range structure.Fields.List {
		if len(field.Names) == 0 {
			fmt.Println(spec.Name, "embeds", types.ExprString(field.Type))
		}
		for _, name := range field.Names {
			fmt.Printf("%s.%s %s\n", spec.Name, name, types.ExprString(field.Type))
		}
	}
}
