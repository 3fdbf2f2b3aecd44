"""How errors, types and values are truncated beyond the limits on their size and depth."""

import re
import traceback
from dataclasses import make_dataclass
from itertools import pairwise
from typing import Literal

import httpx
import msgspec
import pytest

from rota._utils.log_records import plain
from rota._utils.os_signals import is_terminated
from rota.codec import signal_types
from rota.codec.cells.numbers import Numbers
from rota.codec.failures import failure_of, format_stack
from rota.codec.mismatch import describe_mismatch
from rota.codec.remote_errors import describe_error
from rota.codec.signal_types import SignalType
from rota.codec.steps.arguments import StepArguments
from rota.codec.steps.errors import restore_error, save_error
from rota.codec.typed_json import RefusedJson, check_typed
from rota.codec.values import brief
from rota.files.columns import _quoted, listed
from rota.model.control import Halt
from rota.tasks.declaration.decorators import _layers
from rota.tasks.job_record import decode_payload
from rota.testing.assertions.values import _lines, diff_lines


def through(names, innermost):
    """Call `innermost` through functions with these names, the outermost first."""
    call = innermost
    for name in reversed(names):
        call = (lambda inner: lambda: inner())(call)
        call.__code__ = call.__code__.replace(co_name=name)
    return call()


def raised_through(names):
    with pytest.raises(ZeroDivisionError) as caught:
        through(names, lambda: 1 / 0)
    return caught.value


def functions_in(trace):
    return re.findall(r"(?m)(?:line \d+, in |… )(.+?)(?: …)?$", trace)


def caused(*errors):
    """Return the first error, with each of the others as the cause of the one before."""
    for error, cause in pairwise(errors):
        error.__cause__ = cause
    return errors[0]


@pytest.fixture
def few_frames(monkeypatch):
    monkeypatch.setattr("rota.codec.failures._HEAD_FRAMES", 2)
    monkeypatch.setattr("rota.codec.failures._TAIL_FRAMES", 3)


@pytest.mark.parametrize(("names", "middle"), [("ab", ["a", "b"]), ("abcde", ["3 frames left out", "d", "e"])])
def test_a_deep_traceback_keeps_both_ends(few_frames, names, middle):
    assert functions_in(failure_of(raised_through(names)).trace) == ["raised_through", "through", *middle, "<lambda>"]


def test_a_deep_stack_keeps_both_ends(few_frames):
    frames = [frame for frame, _ in traceback.walk_tb(raised_through("abcdefg").__traceback__)][2:-1]
    assert functions_in(format_stack(frames)) == ["a", "b", "2 frames left out", "e", "f", "g"]
    assert functions_in(format_stack(frames[:5])) == list("abcde")


def test_the_name_of_an_error_and_each_frame_are_cut():
    assert 190 < len(failure_of(type("E" * 300, (Exception,), {})()).type) <= 200
    assert max(map(len, failure_of(raised_through(["f" * 600])).trace.splitlines())) == 500


def test_an_error_of_another_process_keeps_its_innermost_frames(monkeypatch):
    monkeypatch.setattr("rota.codec.remote_errors._MAX_FRAMES", 3)
    assert [frame[2] for frame in describe_error(raised_through("abcd")).frames] == ["c", "d", "<lambda>"]


def test_an_error_of_another_process_keeps_its_nearest_causes(monkeypatch):
    monkeypatch.setattr("rota.codec.remote_errors._MAX_CHAIN", 2)
    described = describe_error(caused(ValueError("a"), ValueError("b"), ValueError("c")))
    assert (described.message, described.cause.message, described.cause.cause) == ("a", "b", None)


def test_the_search_for_a_terminated_program_ends_in_a_cycle_of_causes():
    error = ValueError()
    assert not is_terminated(caused(error, OSError(), error))


def test_a_saved_error_keeps_its_class_and_message_when_it_has_too_many_causes(monkeypatch):
    monkeypatch.setattr("rota.codec.steps.errors._MAX_ERRORS", 2)
    restored = restore_error(save_error(caused(KeyError("a"), OSError("b"), ValueError("c"))))
    assert (type(restored), restored.args, type(restored.__cause__)) == (KeyError, ("a",), OSError)
    with pytest.raises(Halt, match=r"saved without KeyError.__cause__.__cause__"):
        str(restored.__cause__.__cause__)


def test_a_saved_error_keeps_its_class_and_message_when_its_attributes_are_too_large(monkeypatch):
    monkeypatch.setattr("rota.codec.steps.errors._MAX_BYTES", 1_000)
    error = ValueError("declined")
    vars(error).update({f"part{number}": "x" * 400 for number in range(20)})
    restored = restore_error(saved := save_error(error))
    assert (type(restored), str(restored), restored.part0) == (ValueError, "declined", "x" * 400)
    assert len(msgspec.json.encode(saved)) < 2_500


def test_a_saved_error_ends_a_deep_chain_of_causes(monkeypatch):
    monkeypatch.setattr("rota.codec.steps.errors._MAX_DEPTH", 2)
    saved = save_error(caused(*(ValueError(f"level {number}") for number in range(9))))
    assert str(restore_error(saved).__cause__) == "level 1"
    assert b"level 4" not in msgspec.json.encode(saved)


def test_the_key_of_a_mismatch_is_not_searched_for_in_a_large_payload(monkeypatch):
    decoder = msgspec.json.Decoder(dict[str, int])
    payload = b'{"ada":"x"}'
    with pytest.raises(msgspec.ValidationError) as caught:
        decoder.decode(payload)
    places = []
    for bound in (len(payload), len(payload) - 1):
        monkeypatch.setattr("rota.codec.mismatch._MAX_SEARCH_BYTES", bound)
        places.append(describe_mismatch(caught.value, payload, decoder, "ages", {}).partition(":")[0])
    assert places == ["ages['ada']", "ages[...]"]


def test_a_type_with_too_many_parts_is_described_in_part(monkeypatch):
    monkeypatch.setattr("rota.codec.signal_types._MAX_PARTS", 4)
    described = signal_types.describe_type(make_dataclass("Wide", [(f"field{number}", int) for number in range(9)]))
    assert "Wide" in described
    assert described.count('"int"') <= 4


def test_the_cache_of_described_types_is_bounded(monkeypatch):
    monkeypatch.setattr("rota.codec.signal_types._MAX_CACHED", 2)
    monkeypatch.setattr(signal_types, "_described", {})
    for word in ("red", "green", "blue", "red"):
        assert word in signal_types.describe_type(Literal[word])
        assert len(signal_types._described) <= 2


def test_typed_json_may_be_nested_two_hundred_levels_deep():
    check_typed("[" * 200 + "]" * 200)
    check_typed("[" + "[]," * 300 + '"' + "[" * 300 + '"]')
    with pytest.raises(RefusedJson, match="more than 200 levels"):
        check_typed("[" * 201 + "]" * 201)


def test_a_stored_payload_that_is_too_deep_is_returned_as_text(monkeypatch):
    monkeypatch.setattr("rota.tasks.job_record._MAX_DEPTH", 2)
    assert (decode_payload("[[1]]"), decode_payload("[[[1]]]")) == ([[1]], "[[[1]]]")


def test_the_deep_levels_of_a_log_field_become_text(monkeypatch):
    monkeypatch.setattr("rota._utils.log_records._MAX_DEPTH", 2)
    assert plain({"a": [1, [2]]}) == {"a": [1, "[2]"]}


def test_a_brief_value_has_at_most_sixty_characters():
    assert (brief("x" * 58), brief("x" * 59)) == (repr("x" * 58), "'" + "x" * 58 + "…")


def test_a_long_diff_of_an_assertion_counts_its_other_lines(monkeypatch):
    monkeypatch.setattr("rota.testing.assertions.values._MAX_LINES", 2)
    expected, found = ("\n".join(letter * 30 for letter in letters) for letters in ("abc", "xyz"))
    assert diff_lines("text", expected, found)[1:] == [f"  - {'a' * 30}", f"  - {'b' * 30}", "  … and 4 more lines"]


def test_an_assertion_finds_a_difference_beyond_the_lines_that_it_compares(monkeypatch):
    monkeypatch.setattr("rota.testing.assertions.values._COMPARED", 3)
    same = "the same line\n" * 9
    assert diff_lines("text", f"{same}old", f"{same}new")[1:] == ["    the same line", "  - old", "  + new"]


def test_an_argument_of_a_step_that_is_too_large_to_compare_hides_no_change_of_another(monkeypatch):
    monkeypatch.setattr("rota.codec.steps.arguments._MAX_VALUES", 3)
    digest = StepArguments(print, [[1, 2, 3], [1, 2]], {}).digest
    changed = ([[7, 8, 9], [1, 2]], [[1, 2, 3], [1, 9]])
    assert [StepArguments(print, args, {}).match(digest) for args in changed] == [True, False]


def test_a_saved_error_has_the_body_of_a_response_only_if_that_is_small(monkeypatch):
    monkeypatch.setattr("rota.codec.steps.http_errors._MAX_BODY_BYTES", 4)
    request = httpx.Request("GET", "https://example.org")
    small, large = (
        restore_error(
            save_error(httpx.HTTPStatusError("no", request=request, response=httpx.Response(503, text=text)))
        ).response
        for text in ("busy", "busy!")
    )
    assert (small.text, large.status_code) == ("busy", 503)
    with pytest.raises(Halt, match="saved without"):
        str(large.text)


def test_the_long_name_and_outline_of_a_type_are_cut(monkeypatch):
    monkeypatch.setattr("rota.codec.signal_types.MAX_NAME", 10)
    monkeypatch.setattr("rota.codec.signal_types._MAX_OUTLINE", 20)
    kind = make_dataclass("Approval" * 3, [(f"field{number}", int) for number in range(5)])
    name, outline = str(msgspec.json.decode(signal_types.describe_type(kind), type=SignalType)).split(" as ")
    assert (name, len(outline), outline[-1]) == ("ApprovalA…", 20, "…")


def test_a_function_that_wraps_itself_has_a_bounded_number_of_layers():
    def task() -> None: ...

    task.__wrapped__ = task
    assert len(_layers(task)) == 50


def test_an_error_lists_twenty_columns():
    names = [str(number) for number in range(21)]
    assert (listed(names[:20])[-10:], listed(names)[-7:]) == ("'18', '19'", "'19', …")


def test_a_cell_with_a_hundred_digits_or_more_is_read_exactly():
    assert [Numbers(None).integer("9" * digits) for digits in (99, 100, 300)] == [10**99 - 1, 10**100 - 1, 10**300 - 1]


def test_a_long_column_name_is_cut_before_it_is_quoted():
    assert _quoted("a " + "x" * 200) == f"'a {'x' * 98}'"


def test_a_large_value_is_compared_as_json(monkeypatch):
    monkeypatch.setattr("rota.testing.assertions.values._MAX_PFORMAT", 6)
    assert [_lines(value, repr(value)) for value in ([None], [None, 1])] == [["[None]"], ["[", " null,", " 1", "]"]]
