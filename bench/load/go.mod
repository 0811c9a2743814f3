module kith/bench/load

go 1.27.0
