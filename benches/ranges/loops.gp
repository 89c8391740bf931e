\\ The statements of the benchmark `ranges` for PARI/GP: each function returns the answer as Quorate prints it.

polynomial(bound) = for(n = 1, bound, if(n * (n + 1) * (2*n + 1) % 6, return("false"))); "true";

coprime(bound) = sum(n = 1, bound, gcd(n^2 + 1, n + 1000000) == 1);

wieferich(bound) = my(hits = List()); for(p = 3, bound, if(isprime(p) && Mod(2, p^2)^(p - 1) == 1, listput(hits, p))); strjoin(Vec(hits), ", ");

descent(bound) = for(n = 2, bound, my(x = n); while(x >= n, x = if(x % 2, 3*x + 1, x / 2))); "true";

longest(bound) = my(most = 0); for(n = 1, bound, my(x = n, steps = 0); while(x != 1, x = if(x % 2, 3*x + 1, x / 2); steps++); most = max(most, steps)); most;

triples(bound) = sum(a = 1, bound, sum(b = a, bound, issquare(a^2 + b^2)));

gaps(bound) = my(most = 0, last = 2); forprime(p = 3, nextprime(bound + 1), most = max(most, p - last); last = p); most;

mertens(bound) = my(m = 0); forfactored(n = 1, bound, m += moebius(n); if(n[1] > 200 && 4 * m^2 >= n[1], return("false"))); "true";

brun(bound) = my(s = 0., last = 2); forprime(p = 3, bound + 2, if(p - last == 2, s += 1. / last + 1. / p); last = p); floor(10^12 * s);

wallsunsun(bound) = my(hits = List()); forprime(p = 7, bound, if(lift((Mod([1, 1; 1, 0], p^2)^(p - kronecker(5, p)))[1, 2]) <= p, listput(hits, p))); strjoin(Vec(hits), ", ");
