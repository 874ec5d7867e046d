import Protocols
import SimNet

// Runs that take all of their duration, whatever their seed would draw.
extension Options {
    static func long(_ seed: UInt64, mix: Mix = .swarm, seconds: Int64) -> Options {
        draw(mix: mix, seed: seed, duration: .seconds(seconds), pace: 1)
    }
}

extension World {
    static func long(_ seed: UInt64, seconds: Int64) -> World {
        World(seed: seed, options: .long(seed, seconds: seconds))
    }
}
