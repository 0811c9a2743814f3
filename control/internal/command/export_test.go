package command

var ParseError = parseError
