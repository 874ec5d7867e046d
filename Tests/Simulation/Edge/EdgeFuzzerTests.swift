import Testing

@testable import SimEdge

@Suite struct EdgeFuzzerTests {
    @Test("a problem counts as one only if its length and status are right")
    func problems() {
        func outputs(_ response: HTTPResponse) -> [Output] {
            var outputs: [Output] = []
            outputs.add(.write(response.encoded(keepsAlive: true)))
            return outputs
        }
        var response = HTTPResponse.problem(.badRequest, "no")
        #expect(outputs(response) == [.problem(400, fields: [])])
        response.length = 1
        #expect(outputs(response) != [.problem(400, fields: [])])
        (response.length, response.status) = (nil, .conflict)
        #expect(outputs(response) != [.problem(409, fields: [])])
    }
}
